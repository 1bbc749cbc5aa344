// SPDX-License-Identifier: MIT
//
// Prints the jobs per second through a quorum queue of RabbitMQ. All jobs are
// published with confirms, and then consumed and acknowledged.
package main

import (
	"flag"
	"fmt"
	"log"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

var (
	url    = flag.String("url", "", "the broker")
	jobs   = flag.Int("jobs", 1, "how many jobs")
	flight = flag.Int("flight", 1, "how many are in flight")
	bytes  = flag.Int("bytes", 1, "the size of a job")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func publish(channel *amqp.Channel) {
	check(channel.Confirm(false))
	confirms := channel.NotifyPublish(make(chan amqp.Confirmation, *flight))
	job := amqp.Publishing{DeliveryMode: amqp.Persistent}
	job.Body = make([]byte, *bytes)
	for i := 0; i < *jobs+*flight; i++ {
		if i >= *flight && !(<-confirms).Ack {
			log.Fatal("the broker has refused a job")
		}
		if i < *jobs {
			check(channel.Publish("", "jobs", false, false, job))
		}
	}
}

func consume(channel *amqp.Channel) {
	check(channel.Qos(*flight, 0, false))
	taken, err := channel.Consume("jobs", "", false, false, false, false, nil)
	check(err)
	for i := 0; i < *jobs; i++ {
		check((<-taken).Ack(false))
	}
}

func main() {
	flag.Parse()
	connection, err := amqp.Dial(*url)
	check(err)
	channel, err := connection.Channel()
	check(err)
	kind := amqp.Table{"x-queue-type": "quorum"}
	_, err = channel.QueueDeclare("jobs", true, false, false, false, kind)
	check(err)
	began := time.Now()
	publish(channel)
	consume(channel)
	fmt.Printf("%.0f\n", float64(*jobs)/time.Since(began).Seconds())
	check(channel.Close())
	check(connection.Close())
}
