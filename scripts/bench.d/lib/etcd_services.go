// SPDX-License-Identifier: MIT
//
// etcd_services ADDRESSES lock|watch CLIENTS
//
// The loads of services.lua, with etcd's own client on one connection to the
// leader. Prints hand-overs per second, or the median of the milliseconds from
// sending a put until the last watcher has its event.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sort"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func leader(ctx context.Context, addresses []string) *clientv3.Client {
	for i := 0; ; i++ {
		at := addresses[i%len(addresses)]
		client := must(clientv3.NewFromURL(at))
		status := must(client.Status(ctx, at))
		if status.Leader == status.Header.MemberId {
			return client
		}
		client.Close()
		time.Sleep(10 * time.Millisecond)
	}
}

func lock(ctx context.Context, client *clientv3.Client, count int) float64 {
	mutexes := make([]*concurrency.Mutex, count)
	for i := range mutexes {
		mutexes[i] = concurrency.NewMutex(must(concurrency.NewSession(client)), "x")
	}
	started, done, total := time.Now(), make(chan int), 0
	for _, mutex := range mutexes {
		go func(mutex *concurrency.Mutex) {
			turns := 0
			for ; time.Since(started) < 2*time.Second; turns++ {
				must(0, mutex.Lock(ctx))
				must(0, mutex.Unlock(ctx))
			}
			done <- turns
		}(mutex)
	}
	for range mutexes {
		total += <-done
	}
	return float64(total) / time.Since(started).Seconds()
}

func watch(ctx context.Context, client *clientv3.Client, count int) float64 {
	watchers, times := make([]clientv3.WatchChan, count), make([]float64, 11)
	for i := range watchers {
		watchers[i] = client.Watch(ctx, "key")
	}
	for round := range times {
		time.Sleep(100 * time.Millisecond)
		sent := time.Now()
		must(client.Put(ctx, "key", "value"))
		for _, watcher := range watchers {
			<-watcher
		}
		times[round] = time.Since(sent).Seconds() * 1000
	}
	sort.Float64s(times)
	return times[len(times)/2]
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	measure := lock
	if os.Args[2] == "watch" {
		measure = watch
	}
	fmt.Println(measure(ctx, leader(ctx, strings.Split(os.Args[1], ",")),
		must(strconv.Atoi(os.Args[3]))))
}
