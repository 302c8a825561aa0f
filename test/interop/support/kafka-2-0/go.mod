module interop

go 1.27

require (
	// The subject is an old client, whose default version sends Metadata v6.
	github.com/IBM/sarama v1.45.2
	github.com/segmentio/kafka-go v0.4.51
)
