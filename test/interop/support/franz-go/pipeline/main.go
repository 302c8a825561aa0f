// Behaves like test/faults/support/pipeline-client.ts, with franz-go's defaults.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func options(more ...kgo.Opt) []kgo.Opt {
	all := append(more, kgo.SeedBrokers(os.Args[1]), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if id := os.Getenv("CLIENT_ID"); id != "" {
		all = append(all, kgo.ClientID(id))
	}
	if os.Getenv("CA_FILE") == "" {
		return all
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("CA_FILE"))))
	login := scram.Auth{User: os.Args[2], Pass: os.Getenv("PASSWORD")}
	return append(all, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(login.AsSha512Mechanism()))
}

func produce(source string) {
	stopped, stop := context.WithCancel(ctx)
	go func() {
		fmt.Scanln()
		stop()
	}()
	client := must(kgo.NewClient(options()...))
	for count := 0; stopped.Err() == nil; count++ {
		value := []byte(strconv.Itoa(count))
		client.Produce(ctx, &kgo.Record{Topic: source, Key: value, Value: value}, func(_ *kgo.Record, err error) {
			if err == nil {
				fmt.Printf("acked %s\n", value)
			} else {
				fmt.Println("event rejected", err)
			}
		})
		time.Sleep(30 * time.Millisecond)
	}
}

func copyUntilError(group, source, target string) error {
	session := must(kgo.NewGroupTransactSession(
		options(kgo.ConsumerGroup(group), kgo.ConsumeTopics(source), kgo.TransactionalID(group))...))
	defer session.Close()
	for ; ; time.Sleep(200 * time.Millisecond) {
		fetches := session.PollFetches(ctx)
		if err := session.Begin(); err != nil {
			return err
		}
		first := kgo.AbortingFirstErrPromise(session.Client())
		fetches.EachRecord(func(record *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Topic: target, Key: record.Key, Value: record.Value}, first.Promise())
		})
		if _, err := session.End(ctx, first.Err() == nil); err != nil {
			return err
		}
	}
}

func main() {
	name := os.Args[2]
	source, target := name+"-in", name+"-out"
	go produce(source)
	go func() {
		for {
			fmt.Println("event failed-transaction", copyUntilError(name+"-copier", source, target))
		}
	}()

	onAssigned := func(context.Context, *kgo.Client, map[string][]int32) { fmt.Println("event join-reader") }
	reader := must(kgo.NewClient(options(
		kgo.ConsumerGroup(name+"-reader"), kgo.ConsumeTopics(source, target), kgo.OnPartitionsAssigned(onAssigned))...))
	for {
		reader.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			fmt.Printf("read %s %d:%d %s\n", record.Topic, record.Partition, record.Offset, record.Value)
		})
	}
}
