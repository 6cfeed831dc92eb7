// Writes through go-redis until it is killed. writers.sh describes the arguments and the output.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func connect(mode string, gateways []string) redis.Cmdable {
	if mode == "sentinel" {
		store := redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "gureum", SentinelAddrs: gateways, ReadTimeout: time.Second, DialerRetries: 1,
		})
		return store
	}
	store := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: gateways, ReadTimeout: time.Second, DialerRetries: 1,
		ClusterStateReloadInterval: 500 * time.Millisecond,
	})
	return store
}

func write(store redis.Cmdable, name string, step int) (int64, error) {
	ctx := context.Background()
	if err := store.Set(ctx, fmt.Sprintf("%s:%d", name, step), step, 0).Err(); err != nil {
		return 0, err
	}
	return store.Incr(ctx, name+":count").Result()
}

func main() {
	var gateways []string
	for _, port := range os.Args[3:] {
		gateways = append(gateways, "127.0.0.1:"+port)
	}
	store := connect(os.Args[1], gateways)
	for step := 1; ; time.Sleep(20 * time.Millisecond) {
		if count, err := write(store, os.Args[2], step); err != nil {
			fmt.Println("error", time.Now().UnixMilli(), err)
		} else {
			fmt.Println("ok", time.Now().UnixMilli(), step, count)
			step++
		}
	}
}
