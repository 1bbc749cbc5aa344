// SPDX-License-Identifier: MIT
//
// open_load URL BODY FACTOR SECONDS
//
// Measures how many POST requests a server answers per second. Then sends
// FACTOR times as many for SECONDS, and half as many for as long again,
// whatever the answers. Prints one row of the table of overload.lua.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// All times are in seconds.
const (
	patience        = 1
	lateAfter       = 0.1
	capacityCallers = 8
)

type call struct {
	due, ended float64
	answered   bool
	missed     bool // the generator sent it late, or had no socket for it
}

var client = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// luaraft reads the timeout from the URL, and etcd from the header.
func post(timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request := must(http.NewRequestWithContext(ctx, "POST",
		fmt.Sprint(os.Args[1], "?timeout=", timeout), strings.NewReader(os.Args[2])))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Grpc-Timeout", fmt.Sprint(timeout.Milliseconds(), "m"))
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("expected status 200, got %s: %s", response.Status, body)
	}
	return err
}

func measureCapacity(seconds float64) float64 {
	var count atomic.Int64
	var callers sync.WaitGroup
	must(0, post(30*time.Second)) // warms up
	started := time.Now()
	for i := 0; i < capacityCallers; i++ {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for time.Since(started).Seconds() < seconds {
				must(0, post(30*time.Second))
				count.Add(1)
			}
		}()
	}
	callers.Wait()
	return float64(count.Load()) / time.Since(started).Seconds()
}

// Sends each call when it is due, and records its outcome.
func send(calls []call) {
	var callers sync.WaitGroup
	started := time.Now()
	now := func() float64 { return time.Since(started).Seconds() }
	for i := range calls {
		time.Sleep(time.Duration((calls[i].due - now()) * float64(time.Second)))
		callers.Add(1)
		go func(c *call) {
			defer callers.Done()
			late := now() > c.due+lateAfter
			err := post(patience * time.Second)
			c.ended, c.answered = now(), err == nil
			c.missed = late || errors.Is(err, syscall.EMFILE) ||
				errors.Is(err, syscall.EADDRNOTAVAIL)
		}(&calls[i])
	}
	callers.Wait()
}

func report(calls []call, capacity, seconds float64) {
	// Answers count from the first failure, but for at least the last second.
	from, lastFailed, answers, missed := seconds-1, seconds, 0.0, 0
	for _, c := range calls {
		if !c.answered && c.ended < from {
			from = c.ended
		}
		if !c.answered && c.due > lastFailed {
			lastFailed = c.due
		}
	}
	for _, c := range calls {
		if c.answered && c.ended >= from && c.ended < seconds {
			answers++
		}
		if c.missed {
			missed++
		}
	}
	rate, recovery := answers/(seconds-from), fmt.Sprintf("%.1f s", lastFailed-seconds)
	if lastFailed > 2*seconds-1 {
		recovery = fmt.Sprintf("over %.0f s", seconds-1)
	}
	fmt.Printf("%10.0f%10.0f%6.0f %%%12s", capacity, rate, 100*rate/capacity, recovery)
	if missed*100 > len(calls) {
		fmt.Printf("  unreliable: the generator sent %d of %d calls late or not at all",
			missed, len(calls))
	}
	fmt.Println()
}

func main() {
	factor := must(strconv.ParseFloat(os.Args[3], 64))
	seconds := must(strconv.ParseFloat(os.Args[4], 64))
	capacity := measureCapacity(seconds / 4)
	var calls []call
	for due := 0.0; due < 2*seconds; due += 1 / (factor * capacity) {
		calls = append(calls, call{due: due})
		if due >= seconds {
			factor = 0.5
		}
	}
	send(calls)
	report(calls, capacity, seconds)
}
