// SPDX-License-Identifier: MIT
//
// etcd_load ADDRESSES propose|query OUTSTANDING SECONDS KEYS BYTES
//
// Keeps requests in flight to the leader of an etcd cluster, with etcd's own
// gRPC client on one connection. Prints answers per second, and the median and
// 99th percentile of latency in milliseconds.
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
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func number(position int) int {
	return must(strconv.Atoi(os.Args[position]))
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

func main() {
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(time.Minute, cancel)
	client := leader(ctx, strings.Split(os.Args[1], ","))
	outstanding, duration := number(3), time.Duration(number(4))*time.Second
	requests := make([]clientv3.Op, number(5))
	value := strings.Repeat("x", number(6)-len("key-00000000"))
	for i := range requests {
		key := fmt.Sprintf("key-%08d", i)
		requests[i] = clientv3.OpPut(key, value)
		if os.Args[2] == "query" {
			requests[i] = clientv3.OpGet(key)
		}
	}
	started, done := time.Now(), make(chan []float64)
	for first := 0; first < outstanding; first++ {
		go func(i int) {
			var own []float64
			for ; time.Since(started) < duration; i += outstanding {
				sent := time.Now()
				must(client.Do(ctx, requests[i%len(requests)]))
				own = append(own, time.Since(sent).Seconds()*1000)
			}
			done <- own
		}(first)
	}
	var all []float64
	for i := 0; i < outstanding; i++ {
		all = append(all, <-done...)
	}
	rate := float64(len(all)) / time.Since(started).Seconds()
	sort.Float64s(all)
	fmt.Println(rate, all[len(all)/2], all[len(all)*99/100])
}
