// Sends numbers with an idempotent producer until standard input ends, and prints each result.
// Arguments: BOOTSTRAP TOPIC PARTITIONS
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	partitions, _ := strconv.Atoi(os.Args[3])
	sarama.Logger = log.New(os.Stderr, "", log.Lmicroseconds)
	config := sarama.NewConfig()
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	// The default of three retries does not outlast an election.
	config.Producer.Retry.Max = 600
	producer, err := sarama.NewAsyncProducer(strings.Split(os.Args[1], ","), config)
	if err != nil {
		log.Fatal(err)
	}

	ended := make(chan struct{})
	go func() {
		io.Copy(io.Discard, os.Stdin)
		close(ended)
	}()
	go func() {
		for number := 0; ; number++ {
			select {
			case <-ended:
				producer.AsyncClose()
				return
			case <-time.After(2 * time.Millisecond):
				value := sarama.StringEncoder(strconv.Itoa(number))
				producer.Input() <- &sarama.ProducerMessage{Topic: os.Args[2], Partition: int32(number % partitions), Value: value}
			}
		}
	}()

	go func() {
		for failure := range producer.Errors() {
			fmt.Println("failed", failure.Msg.Value, failure.Err)
		}
	}()
	for message := range producer.Successes() {
		fmt.Println("acknowledged", message.Value)
	}
}
