/** The checks against other implementations: `npm run interop -- NAME [ARGS]`. */
import {
  MINUTES,
  runSuite,
  type Suite,
  TENS_OF_MINUTES,
  UNDER_A_MINUTE,
} from '../../tools/scenario-runner.ts'

export const interop: Suite = {
  command: 'interop',
  directory: import.meta.dirname,
  scenarios: {
    applications: {
      summary: 'Compares what generated applications see on Sluice and on Kafka',
      needs: 'Java, Maven and Python, except for the kafkajs programs',
      duration: MINUTES,
    },
    cdc: {
      summary: "Compares the capture of PostgreSQL with Debezium's",
      needs: 'Java, Maven, the connector servers',
      duration: MINUTES,
    },
    'cdc-kills': {
      summary: 'Kills workers, brokers and the database under a capture',
      needs: 'the connector servers, MariaDB',
      duration: MINUTES,
    },
    'cdc-mysql': {
      summary: "Compares the capture of MySQL and MariaDB with Debezium's",
      needs: 'Java, Maven, the connector servers, MariaDB',
      duration: MINUTES,
    },
    clients: {
      summary: "Runs Java's client, librdkafka, franz-go, Kafka Streams, Spring, Flink, Spark and Storm",
      needs: 'Java, Maven, Python, Go',
      duration: TENS_OF_MINUTES,
    },
    connect: {
      summary: "Compares REST calls and transforms with Kafka's Connect worker",
      needs: 'Java, Maven',
      duration: MINUTES,
    },
    gateway: {
      summary: "Compares the results of sarama, kafka-go and kafkajs's admin with and without gateways",
      needs: 'Go',
      duration: MINUTES,
    },
    hadoop: {
      summary: "Reads the S3 sink's files with MapReduce",
      needs: 'Java, Maven, the connector servers',
      duration: MINUTES,
      skipsBuild: true,
    },
    iceberg: {
      summary: "Spark reads, changes and maintains the Iceberg sink's tables",
      needs: 'Java, Maven, the connector servers, the Iceberg readers',
      duration: MINUTES,
      skipsBuild: true,
    },
    kafkajs: {
      summary: 'Runs frameworks, tracers and bundlers on kafkajs and on its replacement',
      needs: 'Linux, unshare, ip, the npm registry',
      duration: MINUTES,
      skipsBuild: true,
    },
    platforms: {
      summary: 'Runs the tarballs on arm64, Bun and Deno, in bundles and in Jest',
      needs: 'Debian on x64, root or sudo for the first run, the npm registry',
      duration: MINUTES,
    },
    'portable-codecs': {
      summary: "kafkajs, Java's client and librdkafka read what the encoders in JavaScript wrote",
      needs: 'Java, Maven, Python',
      duration: UNDER_A_MINUTE,
      skipsBuild: true,
    },
    'running-groups': {
      summary: 'Pauses, resumes and rewinds groups of kafkajs, librdkafka and Java, and kills a node',
      needs: 'Java, Maven, Python',
      duration: MINUTES,
    },
    sakila: {
      summary: "Copies MySQL's sample database to PostgreSQL, OpenSearch and Parquet",
      needs: "the connector servers, Python with pyarrow, Sakila's directory as the argument",
      duration: MINUTES,
    },
    serde: {
      summary: 'Compares sluice/serde and the registry with other implementations',
      needs: 'Java, Maven, Python, the npm registry',
      duration: MINUTES,
    },
    'shared-address': {
      summary: "Runs sarama's defaults, kafka-go, Java's admin client and librdkafka at a shared address",
      needs: 'Java, Maven, Python, Go',
      duration: MINUTES,
    },
    sinks: {
      summary: "Reads the sinks' files with pyarrow, DuckDB and Apache Avro",
      needs: 'the connector servers, Python with pyarrow, duckdb, avro, fastavro and cramjam',
      duration: MINUTES,
      skipsBuild: true,
    },
    sql: {
      summary: "Runs ksqlDB's validation cases",
      needs: 'the directory of the cases as the argument',
      duration: MINUTES,
      skipsBuild: true,
    },
    'sql-clients': {
      summary: 'Runs the stock npm and Python clients for ksqlDB',
      needs: 'Python, the npm registry',
      duration: MINUTES,
      skipsBuild: true,
    },
    streams: {
      summary: "Compares generated topologies with Java's TopologyTestDriver",
      needs: 'Java, Maven',
      duration: MINUTES,
      skipsBuild: true,
    },
    'streams-record': {
      summary: 'Rewrites the results of Kafka Streams that npm test replays',
      needs: 'Java, Maven',
      duration: MINUTES,
      skipsBuild: true,
    },
    tiering: {
      summary: 'Tiers a topic ten times as large as the disks, and reads it with three clients',
      needs: 'Linux, root, Java, Maven, Python, the connector servers',
      duration: MINUTES,
    },
    'tiering-kafka': {
      summary: "Compares the responses of tiered storage with Kafka's",
      needs: 'Java, Maven',
      duration: MINUTES,
      skipsBuild: true,
    },
    tracing: {
      summary: 'Follows one trace from kafkajs through Streams into a collector',
      needs: 'Python, the npm registry',
      duration: MINUTES,
    },
    transforms: {
      summary: "Compares converters, transforms and predicates with Kafka's and Debezium's",
      needs: 'Java, Maven',
      duration: MINUTES,
      skipsBuild: true,
    },
  },
}

if (import.meta.main) runSuite(interop)
