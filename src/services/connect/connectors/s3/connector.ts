/** The S3 sink. Records wait in memory and in temporary files, and objects are uploaded one at a time. */
import { partitionName } from '../../../../client/internal.ts'
import {
  DataError,
  defineSink,
  type PartitionOffset,
  type SinkRecord,
  type SinkTask,
  type TopicPartition,
} from '../../api/index.ts'
import { Bucket } from './bucket.ts'
import { type S3Config, s3Config } from './config.ts'
import type { Format } from './formats/format.ts'
import { bytesFormat, jsonFormat } from './formats/lines.ts'
import { PartitionWriter, type WriterEnvironment } from './partition-writer.ts'
import { Partitioner } from './partitioner.ts'

/** For all partitions and objects of a task. */
const BUFFERED_BYTES_MAX = 8 * 1024 * 1024

async function loadFormat(config: S3Config): Promise<Format> {
  switch (config['format.class']) {
    case 'JsonFormat':
      return jsonFormat(config)
    case 'ByteArrayFormat':
      return bytesFormat(config)
    case 'AvroFormat':
      return (await import('./formats/avro.ts')).avroFormat(config)
    case 'ParquetFormat':
      return (await import('./formats/parquet.ts')).parquetFormat(config)
  }
}

class S3Task implements SinkTask {
  readonly #env: WriterEnvironment
  readonly #writers = new Map<string, PartitionWriter>()

  constructor(env: WriterEnvironment) {
    this.#env = env
  }

  async open(partitions: readonly TopicPartition[]): Promise<void> {
    const committed = await this.#env.context.committed(partitions)
    const metadata = new Map(committed.map((one) => [partitionName(one), one.metadata]))
    for (const partition of partitions) {
      const name = partitionName(partition)
      this.#writers.set(name, new PartitionWriter(this.#env, partition, metadata.get(name)))
    }
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const { config, context } = this.#env
    const writers = [...this.#writers.values()]
    const nowMs = context.clock.wallMs()
    for (const writer of writers) writer.sealIfDue(nowMs)
    for (const record of records) {
      if (record.value === null && config['behavior.on.null.values'] === 'ignore') continue
      try {
        this.#writerOf(record.original).append(record, nowMs)
      } catch (error) {
        if (!(error instanceof DataError)) throw error
        context.reportError(record, error)
      }
    }

    for (const writer of writers) await writer.upload()
    if (writers.reduce((sum, writer) => sum + writer.memoryBytes, 0) > BUFFERED_BYTES_MAX)
      for (const writer of writers) await writer.spill()
  }

  preCommit(current: readonly PartitionOffset[]): PartitionOffset[] {
    return current.flatMap((consumed) => this.#writerOf(consumed).committable(consumed))
  }

  async close(partitions: readonly TopicPartition[]): Promise<void> {
    for (const name of partitions.map(partitionName)) {
      await this.#writers.get(name)?.discard()
      this.#writers.delete(name)
    }
  }

  async stop(): Promise<void> {
    for (const writer of this.#writers.values()) await writer.discard()
  }

  #writerOf(partition: TopicPartition): PartitionWriter {
    const writer = this.#writers.get(partitionName(partition))
    if (writer === undefined) throw new Error(`Partition ${partitionName(partition)} is not open`)
    return writer
  }
}

export const s3Sink = defineSink({
  name: 'io.confluent.connect.s3.S3SinkConnector',
  config: s3Config,
  validate: (config, { http }) =>
    Bucket.open(config, http)
      .then((bucket) => bucket.check())
      .then(
        () => ({}),
        (error: Error) => ({ 's3.bucket.name': error.message }),
      ),
  async startTask(config, context) {
    const bucket = await Bucket.open(config, context.http)
    const format = await loadFormat(config)
    return new S3Task({ config, context, bucket, format, partitioner: new Partitioner(config) })
  },
})
