// Load on etcd, for scripts/bench.sh, built against Debian's golang-etcd-server-dev; etcd has no C client. CLIENTS
// connections, PIPELINE operations of each in flight, for SECONDS, 100-byte values on RECORDS keys; prints what
// `kvbench --json` would. With RATE it is what `kvbench follow` does: one connection puts so often, and the others watch
// all keys, each PIPELINE times; or, where keys have so many PREFIXES, one of these each time.
// The WORKLOAD is put, get, compare-and-set, or txn-put or txn-transfer as in `kvbench txn`; fill writes every key once.
// etcd-ranges.go has further workloads.
package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

func number(i int) int {
	n, err := strconv.Atoi(os.Args[i])
	if err != nil {
		panic(err)
	}
	return n
}

func duration(i int) time.Duration {
	d, err := time.ParseDuration(os.Args[i] + "s")
	if err != nil {
		panic(err)
	}
	return d
}

func connect(endpoints []string, c int) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints[c%len(endpoints) : c%len(endpoints)+1], DialTimeout: 5 * time.Second})
	if err != nil {
		panic(err)
	}
	return client
}

func quantile(sorted []float64, q float64) float64 {
	return sorted[int(q*float64(len(sorted)-1))]
}

// An operation acts on randomly chosen keys.
type operation func(client *clientv3.Client, r *rand.Rand, records int) error

var value = strings.Repeat("v", 100)

func putOne(client *clientv3.Client, r *rand.Rand, records int) error {
	_, err := client.Put(context.Background(), fmt.Sprintf("user%d", r.Intn(records)), value)
	return err
}

// Reads are linearizable by default.
func getOne(client *clientv3.Client, r *rand.Rand, records int) error {
	reply, err := client.Get(context.Background(), fmt.Sprintf("user%d", r.Intn(records)))
	if err == nil && reply.Count != 1 {
		return errors.New("the key is absent")
	}
	return err
}

// Like `kvbench --workload cas`, this reads a key, writes it if it has not changed, and starts again after a conflict.
func compareAndSet(client *clientv3.Client, r *rand.Rand, records int) error {
	key := fmt.Sprintf("user%d", r.Intn(records))
	for {
		read, err := client.Get(context.Background(), key)
		if err != nil {
			return err
		}
		if read.Count != 1 {
			return errors.New("the key is absent")
		}
		reply, err := client.Txn(context.Background()).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", read.Kvs[0].ModRevision)).
			Then(clientv3.OpPut(key, value)).Commit()
		if err != nil || reply.Succeeded {
			return err
		}
	}
}

func fill(client *clientv3.Client, records int) {
	const putsMost = 128 // etcd's limit for one transaction
	var puts []clientv3.Op
	for i := 0; i < records; i++ {
		puts = append(puts, clientv3.OpPut(fmt.Sprintf("user%d", i), value))
		if len(puts) == putsMost || i == records-1 {
			if _, err := client.Txn(context.Background()).Then(puts...).Commit(); err != nil {
				panic(err)
			}
			puts = nil
		}
	}
	fmt.Printf(`{"ops":%d,"failures":{}}`+"\n", records)
}

func twoKeys(r *rand.Rand, records int) (string, string) {
	first := r.Intn(records)
	return fmt.Sprintf("user%d", first), fmt.Sprintf("user%d", (first+1+r.Intn(records-1))%records)
}

func putTwo(client *clientv3.Client, r *rand.Rand, records int) error {
	a, b := twoKeys(r, records)
	_, err := client.Txn(context.Background()).Then(clientv3.OpPut(a, value), clientv3.OpPut(b, value)).Commit()
	return err
}

func unchanged(key string, read *clientv3.TxnResponse, i int) clientv3.Cmp {
	revision := int64(0)
	if found := read.Responses[i].GetResponseRange().Kvs; len(found) > 0 {
		revision = found[0].ModRevision
	}
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}

// A failed comparison returns the current values, so a retry costs etcd only one request.
func transfer(client *clientv3.Client, r *rand.Rand, records int) error {
	a, b := twoKeys(r, records)
	reads := []clientv3.Op{clientv3.OpGet(a), clientv3.OpGet(b)}
	reply, err := client.Txn(context.Background()).Then(reads...).Commit()
	for err == nil {
		reply, err = client.Txn(context.Background()).If(unchanged(a, reply, 0), unchanged(b, reply, 1)).
			Then(clientv3.OpPut(a, value), clientv3.OpPut(b, value)).Else(reads...).Commit()
		if err == nil && reply.Succeeded {
			return nil
		}
	}
	return err
}

var workloads = map[string]operation{
	"put": putOne, "get": getOne, "compare-and-set": compareAndSet, "txn-put": putTwo, "txn-transfer": transfer}

func load(endpoints []string, clients, pipeline int, length time.Duration, records int, operate operation) {
	var wait sync.WaitGroup
	var lock sync.Mutex
	var all []float64
	failed := 0
	begin := time.Now()
	end := begin.Add(length)
	for c := 0; c < clients; c++ {
		client := connect(endpoints, c)
		for p := 0; p < pipeline; p++ {
			wait.Add(1)
			go func(seed int64) {
				defer wait.Done()
				r := rand.New(rand.NewSource(seed))
				var mine []float64
				bad := 0
				for start := time.Now(); start.Before(end); start = time.Now() {
					if operate(client, r, records) != nil {
						bad++
					} else {
						mine = append(mine, float64(time.Since(start).Microseconds()))
					}
				}
				lock.Lock()
				all = append(all, mine...)
				failed += bad
				lock.Unlock()
			}(begin.UnixNano() + int64(c*pipeline+p))
		}
	}
	wait.Wait()
	took := time.Since(begin).Seconds()
	if len(all) == 0 {
		fmt.Fprintln(os.Stderr, "etcd-load: nothing worked")
		os.Exit(1)
	}
	sort.Float64s(all)
	fmt.Printf(`{"workload":"put","ops":%d,"ops_per_s":%f,"failures":{"any":%d},"update":{"p50_us":%.0f,"p99_us":%.0f}}`+"\n",
		len(all), float64(len(all))/took, failed, quantile(all, 0.5), quantile(all, 0.99))
}

func follow(endpoints []string, clients, pipeline int, length time.Duration, records, rate, prefixes int) {
	const waitMost = 5 * time.Second // for the last changes
	var ready sync.WaitGroup
	var lock sync.Mutex
	var all []float64
	var events, failed int64
	begin := time.Now()
	acked := make([]int64, int(float64(rate)*length.Seconds())) // since the beginning, in ns
	for c := 0; c < clients; c++ {
		client := connect(endpoints, c)
		for p := 0; p < pipeline; p++ {
			ready.Add(1)
			prefix := fmt.Sprintf("user%d/", (c*pipeline+p)%prefixes)
			go func() {
				changes := client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
				<-changes
				ready.Done()
				for some := range changes {
					now := int64(time.Since(begin))
					lock.Lock()
					for _, event := range some.Events {
						late := 0.0
						if at := atomic.LoadInt64(&acked[binary.LittleEndian.Uint64(event.Kv.Value)]); at != 0 && at < now {
							late = float64((now - at) / 1000)
						}
						all = append(all, late)
					}
					lock.Unlock()
					atomic.AddInt64(&events, int64(len(some.Events)))
				}
			}()
		}
	}
	ready.Wait()
	client := connect(endpoints, 0)
	start := time.Now()
	for i := range acked {
		time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second / time.Duration(rate))))
		go func(i int) {
			var value [8]byte
			binary.LittleEndian.PutUint64(value[:], uint64(i))
			_, err := client.Put(context.Background(), fmt.Sprintf("user%d/%d", i%prefixes, i%records), string(value[:]))
			if err != nil {
				atomic.AddInt64(&failed, 1)
			}
			atomic.StoreInt64(&acked[i], int64(time.Since(begin)))
		}(i)
	}
	wanted := int64(len(acked)) * int64(clients*pipeline/prefixes)
	for end := time.Now().Add(waitMost); atomic.LoadInt64(&events) < wanted && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	took := time.Since(start).Seconds()
	lock.Lock()
	sort.Float64s(all)
	fmt.Printf(`{"followers":%d,"rate":%d,"puts":%d,"failures":{"put":%d},"ops":%d,"ops_per_s":%.0f,"told":{"p50_us":%.0f,"p99_us":%.0f,"max_us":%.0f}}`+"\n",
		clients*pipeline, rate, len(acked), failed, len(all), float64(len(all))/took, quantile(all, 0.5), quantile(all, 0.99),
		quantile(all, 1))
}

func main() {
	if len(os.Args) == 7 && rangeWorkloads[os.Args[6]] != nil {
		timeRanges(strings.Split(os.Args[1], ","), duration(4), number(5), rangeWorkloads[os.Args[6]])
		return
	}
	if len(os.Args) != 8 && (len(os.Args) != 7 || workloads[os.Args[6]] == nil && os.Args[6] != "fill") {
		fmt.Fprintln(os.Stderr, "usage: etcd-load ENDPOINT,... CLIENTS PIPELINE SECONDS RECORDS (RATE PREFIXES | WORKLOAD)")
		os.Exit(2)
	}
	endpoints := strings.Split(os.Args[1], ",")
	if len(os.Args) == 8 {
		follow(endpoints, number(2), number(3), duration(4), number(5), number(6), number(7))
	} else if os.Args[6] == "fill" {
		fill(connect(endpoints, 0), number(5))
	} else {
		load(endpoints, number(2), number(3), duration(4), number(5), workloads[os.Args[6]])
	}
}
