module interop

go 1.26

require github.com/IBM/sarama v1.45.2
