// Writes and reads with the clients that send Metadata v6, and prints results that do not depend on the placement of partitions.
// Arguments: BOOTSTRAP sarama|sarama-default|kafka-go. The topic has the client's name and six partitions.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

const partitions, perPartition = 6, 5

var brokers, topic = strings.Split(os.Args[1], ","), os.Args[2]
var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func printSorted(name string, values []string) {
	sort.Strings(values)
	fmt.Println(name, values)
}

type collector struct{ values chan string }

func (collector) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (collector) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (c collector) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		c.values <- string(message.Value)
	}
	return nil
}

func runSarama() {
	config := sarama.NewConfig()
	if topic == "sarama" {
		config.Version = sarama.V2_0_0_0
		config.Metadata.Full = false
	}
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	client := must(sarama.NewClient(brokers, config))
	check(client.RefreshMetadata(topic))
	producer := must(sarama.NewSyncProducerFromClient(client))
	consumer := must(sarama.NewConsumerFromClient(client))
	admin := must(sarama.NewClusterAdminFromClient(client))

	for partition := range int32(partitions) {
		for number := range perPartition {
			value := sarama.StringEncoder(fmt.Sprint(partition, "-", number))
			_, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Partition: partition, Value: value})
			fmt.Println("sent", offset, err, "end", must(client.GetOffset(topic, partition, sarama.OffsetNewest)))
		}
		check(admin.DeleteRecords(topic, map[int32]int64{partition: 1}))
		reader := must(consumer.ConsumePartition(topic, partition, sarama.OffsetOldest))
		for range perPartition - 1 {
			message := <-reader.Messages()
			fmt.Println("read", message.Offset, string(message.Value), "end", reader.HighWaterMarkOffset())
		}
		check(reader.Close())
		_, err := consumer.ConsumePartition(topic, partition, 99)
		fmt.Println("beyond the end:", err)
	}

	group := must(sarama.NewConsumerGroupFromClient(topic, client))
	handler := collector{make(chan string, partitions*perPartition)}
	go func() { group.Consume(ctx, []string{topic}, handler) }()
	var values []string
	for range partitions * (perPartition - 1) {
		values = append(values, <-handler.values)
	}
	printSorted("group", values)
	check(group.Close())
	for _, partition := range must(admin.DescribeTopics([]string{topic}))[0].Partitions {
		fmt.Println("the preferred replica leads:", partition.Leader == partition.Replicas[0])
	}
}

func runKafkaGo() {
	for partition := range partitions {
		connection := must(kafka.DialLeader(ctx, "tcp", brokers[0], topic, partition))
		check(connection.SetDeadline(time.Now().Add(30 * time.Second)))
		for number := range perPartition {
			must(connection.WriteMessages(kafka.Message{Value: fmt.Append(nil, partition, "-", number)}))
			fmt.Println("end", must(connection.ReadLastOffset()))
		}
		must(connection.Seek(2, kafka.SeekAbsolute))
		batch := connection.ReadBatch(1, 1<<20)
		fmt.Println("read", string(must(batch.ReadMessage()).Value), "end", batch.HighWaterMark())
		check(batch.Close())
		must(connection.Seek(99, kafka.SeekAbsolute|kafka.SeekDontCheck))
		_, err := connection.ReadMessage(1 << 20)
		fmt.Println("beyond the end:", err)
		check(connection.Close())
	}

	writer := kafka.Writer{Addr: kafka.TCP(brokers...), Topic: topic, RequiredAcks: kafka.RequireAll}
	check(writer.WriteMessages(ctx, kafka.Message{Value: []byte("from the writer")}))
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: topic, GroupID: topic, MaxWait: time.Second})
	var values []string
	for range partitions*perPartition + 1 {
		values = append(values, string(must(reader.ReadMessage(ctx)).Value))
	}
	printSorted("group", values)
	check(reader.Close())
}

func main() {
	if strings.HasPrefix(topic, "sarama") {
		runSarama()
	} else {
		runKafkaGo()
	}
}
