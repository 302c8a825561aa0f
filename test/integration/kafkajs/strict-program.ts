/** Idioms of TypeScript programs for kafkajs. It is only compiled, against both sets of declarations. */
import kafkajs, {
  AclOperationTypes,
  type Admin,
  AssignerProtocol,
  CompressionCodecs,
  CompressionTypes,
  ConfigResourceTypes,
  type Consumer,
  type ConsumerCrashEvent,
  type ConsumerEvents,
  type EachBatchPayload,
  type InstrumentationEvent,
  Kafka,
  KafkaJSBrokerNotFound,
  KafkaJSError,
  KafkaJSProtocolError,
  type KafkaMessage,
  type logCreator,
  logLevel,
  type PartitionAssigner,
  Partitioners,
  type Producer,
  type RecordBatchEntry,
  type SASLOptions,
  type ValueOf,
} from 'kafkajs'

declare module 'kafkajs' {
  interface Message {
    tenant?: string
  }
}

const labels: Record<Exclude<logLevel, logLevel.NOTHING>, string> = {
  [logLevel.ERROR]: 'error',
  [logLevel.WARN]: 'warn',
  [logLevel.INFO]: 'info',
  [logLevel.DEBUG]: 'debug',
}

const createLog: logCreator =
  () =>
  ({ level, log }) => {
    if (level !== logLevel.NOTHING) console.log(labels[level], log.message, log.error.toUpperCase())
  }

const sasl = { mechanism: process.env.MECHANISM, username: 'alice', password: 'secret' } as SASLOptions
const kafka: Kafka = new kafkajs.Kafka({
  brokers: async () => ['kafka:9092'],
  ssl: { rejectUnauthorized: true },
  sasl,
  logLevel: Number(process.env.LOG_LEVEL),
  logCreator: createLog,
})

CompressionCodecs[CompressionTypes.Snappy] = (): object => ({})

export const operation: AclOperationTypes =
  AclOperationTypes[process.argv[2] as keyof typeof AclOperationTypes]

export async function produce(): Promise<Record<string, unknown>[]> {
  const producer = kafka.producer({ createPartitioner: Partitioners.LegacyPartitioner })
  const transaction = await producer.transaction()
  await transaction.sendOffsets({ consumerGroupId: 'billing', topics: [] })
  // @ts-expect-error: a value cannot be a number.
  await transaction.send({ topic: 'orders', messages: [{ value: 1 }] })
  return producer.send({ topic: 'orders', messages: [{ value: null, tenant: 'acme' }] })
}

const assignToAll: PartitionAssigner = ({ cluster }) => ({
  name: 'all',
  version: 1,
  protocol({ topics }) {
    const metadata = AssignerProtocol.MemberMetadata.encode({
      version: this.version,
      topics,
      userData: Buffer.alloc(0),
    })
    return { name: this.name, metadata }
  },
  async assign({ members }) {
    await cluster.refreshMetadataIfNecessary()
    const assignment = {
      orders: cluster.findTopicPartitionMetadata('orders').map(({ partitionId }) => partitionId),
    }
    const memberAssignment = AssignerProtocol.MemberAssignment.encode({
      version: 1,
      assignment,
      userData: Buffer.alloc(0),
    })
    return members.map(({ memberId }) => ({ memberId, memberAssignment }))
  },
})

export async function consume(): Promise<void> {
  const consumer = kafka.consumer({
    groupId: 'billing',
    partitionAssigners: [assignToAll],
    retry: { restartOnFailure: async (error) => error instanceof KafkaJSProtocolError && error.code > 0 },
  })
  await consumer.subscribe({ topics: ['orders', /^refunds/] })
  await consumer.run({
    autoCommitInterval: null,
    async eachBatch({
      batch,
      resolveOffset,
      commitOffsetsIfNecessary,
      uncommittedOffsets,
    }: EachBatchPayload) {
      for (const { offset, headers } of batch.messages) if (headers?.source?.toString()) resolveOffset(offset)
      await commitOffsetsIfNecessary(uncommittedOffsets())
    },
  })
}

export function listen(consumer: Consumer, producer: Producer, name: ValueOf<ConsumerEvents>): () => void {
  consumer.on('consumer.crash', (event: ConsumerCrashEvent) => event.payload.restart)
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => payload.memberAssignment.orders?.length)
  // @ts-expect-error: the name determines the payload.
  consumer.on(consumer.events.HEARTBEAT, ({ payload }) => payload.restart)
  consumer.on(
    consumer.events.CRASH,
    (event: InstrumentationEvent<{ error: KafkaJSError }>) => event.payload.error.retriable,
  )
  for (const each of Object.values(producer.events)) producer.on(each, ({ payload }) => payload.broker)
  return consumer.on(name, ({ payload }) => payload.groupId)
}

export const forward = (consumer: Consumer, ...call: Parameters<Consumer['on']>) => consumer.on(...call)

export async function configure(admin: Admin): Promise<void> {
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: 'orders', configEntries: [] }]
  return admin.alterConfigs({ validateOnly: false, resources })
}

// Its own declarations must be able to name the inferred type.
export const copies = (admin: Admin, consumer: Consumer) => [{ ...admin }, { ...consumer }] as const

export const health = (admin: Admin): Promise<Record<string, unknown>> => admin.describeCluster()

export class SharedKafka extends Kafka {
  override producer(): Producer {
    return super.producer({ idempotent: true })
  }
}

export class Outage extends KafkaJSError {
  constructor() {
    super(new KafkaJSBrokerNotFound(), { retriable: false, topic: 'orders' })
  }
}

// The fakes of a unit test.
const unused = (): never => process.exit(1)
const fields = { key: null, value: null, offset: '0', timestamp: '0', attributes: 0 }
const entry: RecordBatchEntry = { ...fields, headers: {} }
export const messages: KafkaMessage[] = [entry, { ...fields, size: 0 }]
export const fakeKafka: Kafka = { producer: unused, consumer: unused, admin: unused, logger: unused }
export const fakeConsumer: Partial<Consumer> = { on: () => () => {} }
