// Commits, aborts and gets fenced. Arguments: bootstrap servers and topic.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func newProducer() *kgo.Client {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.TransactionalID(os.Args[2]),
		kgo.DefaultProduceTopic(os.Args[2]),
	)
	check(err)
	_, _, err = client.ProducerID(ctx)
	check(err)
	return client
}

func begin(client *kgo.Client, value string) {
	check(client.BeginTransaction())
	check(client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
}

func main() {
	first := newProducer()
	begin(first, "committed")
	check(first.EndTransaction(ctx, kgo.TryCommit))
	begin(first, "aborted")
	check(first.EndTransaction(ctx, kgo.TryAbort))
	begin(first, "fenced")
	second := newProducer()
	var kafkaError *kerr.Error
	if errors.As(first.EndTransaction(ctx, kgo.TryCommit), &kafkaError) {
		fmt.Println(kafkaError.Message)
	}
	begin(second, "successor")
	check(second.EndTransaction(ctx, kgo.TryCommit))
}
