/** The benchmarks: `npm run bench -- NAME [ARGS]`. */
import { MINUTES, runSuite, type Suite, TENS_OF_MINUTES, UNDER_A_MINUTE } from '../tools/scenario-runner.ts'

export const bench: Suite = {
  command: 'bench',
  directory: import.meta.dirname,
  scenarios: {
    backup: {
      summary: 'The cost of backups to a broker, and the rate of a restore',
      needs: 'Linux, the connector servers',
      duration: MINUTES,
    },
    balancer: {
      summary: 'The time of a plan for 100 brokers and 100,000 partitions',
      duration: UNDER_A_MINUTE,
      skipsBuild: true,
    },
    broker: {
      summary: 'Throughput, latency, start time and memory, beside a bare Node.js server',
      needs: 'Linux, and 10 GB of disk for --cluster',
      duration: MINUTES,
    },
    cdc: {
      summary: 'Change data capture beside Debezium',
      needs: 'Linux, Java, Maven, the connector servers',
      duration: TENS_OF_MINUTES,
    },
    cli: {
      summary: 'The time of `topic list` and of `doctor`, on three nodes with 10,000 partitions',
      duration: MINUTES,
    },
    client: {
      summary: "Records per CPU second of Sluice's client and of other Node.js clients",
      duration: MINUTES,
    },
    connect: {
      summary: "A file pipeline on Sluice's Connect worker and on Kafka's",
      needs: "Linux, Java, Maven, a cluster's address as the argument",
      duration: MINUTES,
    },
    'connector-memory': {
      summary: "A worker's peak memory while it copies a table",
      needs: 'Linux, the connector servers',
      duration: MINUTES,
    },
    console: {
      summary: "The console's first view, filters, live tail and long lists",
      needs: 'Linux, Chromium',
      duration: MINUTES,
    },
    delay: {
      summary: 'How late a delayed record arrives, and the memory of a million that wait',
      needs: 'Linux',
      duration: UNDER_A_MINUTE,
    },
    embedded: { summary: 'The start time and memory of startCluster', duration: MINUTES },
    'gateway-reads': {
      summary:
        'A kafkajs consumer with and without its gateway, under several fetch sizes, a quota and a slow handler',
      duration: MINUTES,
    },
    'group-settle': {
      summary: 'The time in which a KIP-848 group of ten members settles',
      duration: UNDER_A_MINUTE,
    },
    iceberg: {
      summary:
        "The Iceberg sink's rows per CPU second, its memory, and the delay until a record can be queried",
      needs: 'Linux',
      duration: MINUTES,
    },
    kafka: {
      summary: "The manual's loads and more, beside Apache Kafka or another build",
      needs: 'Linux, Java, Maven, a C compiler',
      duration: 'about an hour (estimate)',
    },
    'kafkajs-codecs': {
      summary: 'The rate at which kafkajs reads a backlog in each codec',
      duration: MINUTES,
    },
    'leader-produce': {
      summary: "The leader's CPU time for a small Produce request, beside release 0.2.0",
      needs: 'Linux, the git history',
      duration: MINUTES,
    },
    manual: {
      summary: "The manual's figures: measures Sluice, Kafka and the floor, and writes the tables",
      needs: 'Linux, Java, Maven, a C compiler',
      duration: '20 minutes',
    },
    mirror: {
      summary: 'sluice mirror beside MirrorMaker 2',
      needs: "Linux, Java, Maven, two clusters' addresses as arguments",
      duration: MINUTES,
    },
    nexmark: {
      summary: 'NEXMark on sluice/streams and on Kafka Streams',
      needs: 'Linux, Java, Maven',
      duration: TENS_OF_MINUTES,
    },
    pauses: {
      summary: 'Each pause of three brokers under 10,000 records a second, with its cause',
      needs: 'Linux',
      duration: MINUTES,
    },
    portable: {
      summary: 'The codecs in JavaScript beside the native ones, and a bundle of the replacement for kafkajs',
      duration: UNDER_A_MINUTE,
    },
    registry: {
      summary: "The Schema Registry's start time, memory and lookups",
      needs: 'Linux',
      duration: MINUTES,
    },
    rest: {
      summary: "The REST Proxy's start time, memory and produce rate",
      needs: 'Linux',
      duration: MINUTES,
    },
    security: {
      summary: 'The cost of TLS and ACLs, and the accuracy of quotas',
      needs: 'Linux, and tls, acls or quotas as the argument',
      duration: MINUTES,
    },
    'service-checks': {
      summary: 'The cost of schema validation, and of a Kafka login at the registry',
      needs: 'Linux',
      duration: MINUTES,
    },
    share: {
      summary: 'Acknowledged records per CPU second in a share group',
      needs: 'Linux',
      duration: MINUTES,
    },
    sql: {
      summary: 'NEXMark in SQL beside sluice/streams, and pull queries',
      needs: 'Linux',
      duration: TENS_OF_MINUTES,
    },
    streams: {
      summary: "The memory for a large state, and a standby's takeover",
      needs: 'Linux, 6 GB of disk',
      duration: MINUTES,
    },
    survey: {
      summary: 'What users do outside the hot path, at two sizes and beside a baseline',
      needs: 'Chromium, the connector servers',
      duration: MINUTES,
    },
    tiering: {
      summary: 'Reads of tiered history, and the replacement of a node',
      needs: 'Linux, the connector servers',
      duration: MINUTES,
    },
    transactions: { summary: 'Transactions per second of one producer', duration: UNDER_A_MINUTE },
    verification: {
      summary: 'Produce latency with and without the background check of segments',
      duration: MINUTES,
    },
  },
}

if (import.meta.main) runSuite(bench)
