module interop

go 1.26

require (
	github.com/IBM/sarama v1.45.2
	github.com/segmentio/kafka-go v0.4.51
)
