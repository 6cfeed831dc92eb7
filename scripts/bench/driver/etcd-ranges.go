// The workloads of `kvbench range` on etcd, with the same keys and the same checks. The keys begin with "RECORDS/".
package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	pageEntries = 20 // Also the number of subtrees.
	longPage    = 1000
	keyDigits   = 12
	fillBatch   = 2000 // This needs --max-txn-ops.
	fillWriters = 3
)

type ranges struct {
	client      *clientv3.Client
	records     int
	prefix, end string
}

func require(holds bool, problem interface{}) {
	if !holds {
		fmt.Fprintln(os.Stderr, "etcd-load:", problem)
		os.Exit(1)
	}
}

func (r ranges) key(number int) string {
	return fmt.Sprintf("%s%02d/%0*d", r.prefix, number*pageEntries/r.records, keyDigits, number)
}

func behindSubtree(key string) string {
	return clientv3.GetPrefixRangeEnd(key[:strings.LastIndexByte(key, '/')+1])
}

// get requires `count` keys from `from` to before `to`, whose numbers begin with `first` and go on in steps of `step`.
func (r ranges) get(from, to string, count, first, step int, options ...clientv3.OpOption) *clientv3.GetResponse {
	reply, err := r.client.Get(context.Background(), from, append(options, clientv3.WithRange(to))...)
	require(err == nil, err)
	require(len(reply.Kvs) == count, "the listing has the wrong number of entries")
	for i, entry := range reply.Kvs {
		number, err := strconv.Atoi(string(entry.Key[len(entry.Key)-keyDigits:]))
		require(err == nil && number == first+i*step, "the listing has a wrong key")
	}
	return reply
}

func (r ranges) fill() {
	var writers sync.WaitGroup
	for writer := 0; writer < fillWriters; writer++ {
		writers.Add(1)
		go func(first int) {
			defer writers.Done()
			for ; first < r.records; first += fillWriters * fillBatch {
				var puts []clientv3.Op
				for i := first; i < first+fillBatch && i < r.records; i++ {
					puts = append(puts, clientv3.OpPut(r.key(i), value))
				}
				_, err := r.client.Txn(context.Background()).Then(puts...).Commit()
				require(err == nil, err)
			}
		}(writer * fillBatch)
	}
	writers.Wait()
}

func (r ranges) page() {
	after := rand.Intn(r.records - pageEntries)
	r.get(r.key(after)+"\x00", r.end, pageEntries, after+1, 1, clientv3.WithKeysOnly(), clientv3.WithLimit(pageEntries))
}

func (r ranges) reverse() {
	after := pageEntries + rand.Intn(r.records-pageEntries)
	r.get(r.prefix, r.key(after), pageEntries, after-1, -1, clientv3.WithKeysOnly(), clientv3.WithLimit(pageEntries),
		clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend))
}

// etcd has no levels, so each request finds the first key of one subtree, and the next request begins behind that subtree.
func (r ranges) level() {
	from := r.prefix
	for subtree := 0; subtree < pageEntries; subtree++ {
		first := (subtree*r.records + pageEntries - 1) / pageEntries
		key := r.get(from, r.end, 1, first, 1, clientv3.WithKeysOnly(), clientv3.WithLimit(1)).Kvs[0].Key
		from = behindSubtree(string(key))
	}
}

// etcd counts all keys of a range for each page, so with open ranges the time would grow with the square of the keys.
// Each range therefore ends with the subtree in which its page ends.
func (r ranges) all() {
	from := r.prefix
	for first := 0; first < r.records; first += longPage {
		count := r.records - first
		if count > longPage {
			count = longPage
		}
		to := behindSubtree(r.key(first + count - 1))
		reply := r.get(from, to, count, first, 1, clientv3.WithKeysOnly(), clientv3.WithLimit(longPage))
		require(first+count < r.records || !reply.More, "the listing has the wrong number of entries")
		from = string(reply.Kvs[count-1].Key) + "\x00"
	}
}

func (r ranges) consistent() {
	r.get(r.prefix, r.end, r.records, 0, 1)
}

var rangeWorkloads = map[string]func(ranges){"range-fill": ranges.fill, "range-page": ranges.page,
	"range-reverse": ranges.reverse, "range-level": ranges.level, "range-all": ranges.all,
	"range-consistent": ranges.consistent}

// A follower would add a round trip to every linearizable read. The get opens the connection.
func connectToLeader(endpoints []string) *clientv3.Client {
	for i, endpoint := range endpoints {
		client := connect(endpoints, i)
		status, err := client.Status(context.Background(), endpoint)
		require(err == nil, err)
		if status.Leader == status.Header.MemberId {
			_, err = client.Get(context.Background(), "absent")
			require(err == nil, err)
			return client
		}
		client.Close()
	}
	require(false, "etcd has no leader")
	return nil
}

// timeRanges repeats the operation for `length`, and runs it at least once.
func timeRanges(endpoints []string, length time.Duration, records int, operate func(ranges)) {
	prefix := fmt.Sprintf("%d/", records)
	r := ranges{connectToLeader(endpoints), records, prefix, clientv3.GetPrefixRangeEnd(prefix)}
	rand.Seed(time.Now().UnixNano())
	var all []float64
	begin := time.Now()
	for len(all) == 0 || time.Since(begin) < length {
		start := time.Now()
		operate(r)
		all = append(all, float64(time.Since(start).Microseconds()))
	}
	sort.Float64s(all)
	fmt.Printf(`{"ops":%d,"ops_per_s":%f,"failures":{},"range":{"p50_us":%.0f,"p99_us":%.0f}}`+"\n",
		len(all), float64(len(all))/time.Since(begin).Seconds(), quantile(all, 0.5), quantile(all, 0.99))
}
