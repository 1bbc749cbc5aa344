// SPDX-License-Identifier: MIT
//
// Prints the puts per second into a key-value bucket of NATS JetStream, or the
// jobs per second through a work queue. Both have three replicas in files.
//
// As luaraft's client does, it sends on one connection to the leader, and keeps
// a number of requests in flight, each until the server has answered it.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"log"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

var (
	urls    = flag.String("urls", "", "the servers named 1, 2 and 3")
	flight  = flag.Int("flight", 1, "how many requests are in flight")
	size    = flag.Int("bytes", 1, "the size of a job, or of key and value")
	jobs    = flag.Int("jobs", 0, "how many jobs; without any, it puts")
	keys    = flag.Int("keys", 1, "how many keys are put in turn")
	seconds = flag.Int("seconds", 1, "for how long they are put")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// Repeats a request while the servers start, or elect a leader.
func retry[T any](request func() (T, error)) T {
	for attempt := 1; ; attempt++ {
		value, err := request()
		if err == nil || attempt == 30 {
			return must(value, err)
		}
		time.Sleep(time.Second)
	}
}

func connect(name string) (*nats.Conn, nats.JetStreamContext) {
	url := strings.Split(*urls, ",")[must(strconv.Atoi(name))-1]
	server := retry(func() (*nats.Conn, error) { return nats.Connect(url) })
	return server, must(server.JetStream())
}

func leaderOf(js nats.JetStreamContext, stream string) string {
	return retry(func() (string, error) {
		info, err := js.StreamInfo(stream)
		if err != nil {
			return "", err
		} else if info.Cluster.Leader == "" || len(info.Cluster.Replicas) != 2 {
			return "", fmt.Errorf("expected a leader and two followers")
		}
		return info.Cluster.Leader, nil
	})
}

// Sends what 'next' returns, until that has no subject. Returns how many
// requests it has sent, once all are answered.
func send(server *nats.Conn, next func(sent int) (string, []byte)) int {
	inbox, slots := nats.NewInbox(), make(chan bool, *flight)
	must(server.Subscribe(inbox, func(answer *nats.Msg) {
		if answer.Header.Get("Status") != "" ||
			bytes.Contains(answer.Data, []byte(`"error"`)) {
			log.Fatalf("refused: %v %s", answer.Header, answer.Data)
		}
		<-slots
	}))
	sent := 0
	for subject, body := next(0); subject != ""; subject, body = next(sent) {
		slots <- true
		check(server.PublishRequest(subject, inbox, body))
		sent++
	}
	for i := 0; i < *flight; i++ {
		slots <- true
	}
	return sent
}

func putRate(js nats.JetStreamContext) float64 {
	retry(func() (nats.KeyValue, error) {
		return js.CreateKeyValue(&nats.KeyValueConfig{Bucket: "b", Replicas: 3})
	})
	server, _ := connect(leaderOf(js, "KV_b"))
	subjects := make([]string, *keys)
	for i := range subjects {
		subjects[i] = fmt.Sprintf("$KV.b.key-%08d", i)
	}
	value, began := make([]byte, *size-len("key-00000000")), time.Now()
	count := send(server, func(sent int) (string, []byte) {
		if time.Since(began) > time.Duration(*seconds)*time.Second {
			return "", nil
		}
		return subjects[sent%*keys], value
	})
	return float64(count) / time.Since(began).Seconds()
}

// Makes the queue, and returns its leader. The consumer has a Raft group of its
// own, which gets the same leader, so that no request needs another hop.
func makeQueue(server *nats.Conn, js nats.JetStreamContext) string {
	retry(func() (*nats.StreamInfo, error) {
		return js.AddStream(&nats.StreamConfig{Name: "jobs", Replicas: 3,
			Retention: nats.WorkQueuePolicy})
	})
	return retry(func() (string, error) {
		leader := leaderOf(js, "jobs")
		info, err := js.AddConsumer("jobs", &nats.ConsumerConfig{Durable: "w",
			AckPolicy: nats.AckExplicitPolicy, AckWait: time.Hour})
		if err == nil && info.Cluster.Leader != leader {
			server.Publish("$JS.API.CONSUMER.LEADER.STEPDOWN.jobs.w", nil)
			err = fmt.Errorf("expected one leader for stream and consumer")
		}
		return leader, err
	})
}

// Publishes all jobs. Then it fetches them in batches, each while the
// acknowledgements of the previous one are in flight.
func jobRate(leader string) float64 {
	server, js := connect(leader)
	worker := must(js.PullSubscribe("jobs", "w", nats.Bind("jobs", "w")))
	job, began := make([]byte, *size), time.Now()
	send(server, func(sent int) (string, []byte) {
		if sent == *jobs {
			return "", nil
		}
		return "jobs", job
	})
	var batch []*nats.Msg
	send(server, func(sent int) (string, []byte) {
		if sent == *jobs {
			return "", nil
		} else if len(batch) == 0 {
			batch = must(worker.Fetch(*flight))
		}
		subject := batch[0].Reply
		batch = batch[1:]
		return subject, []byte("+ACK")
	})
	return float64(*jobs) / time.Since(began).Seconds()
}

func main() {
	flag.Parse()
	time.AfterFunc(3*time.Minute, func() { log.Fatal("timed out") })
	server, js := connect("1")
	if *jobs > 0 {
		fmt.Printf("%.0f\n", jobRate(makeQueue(server, js)))
	} else {
		fmt.Printf("%.0f\n", putRate(js))
	}
}
