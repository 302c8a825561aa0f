/** The S3 sink. Records wait in memory and in temporary files, and objects are uploaded one at a time. */

import { partitionName } from '../../../../client/internal.ts'
import { messageOf } from '../../../../common/errors.ts'
import { Bucket } from '../../../../runtime/node/objects/bucket.ts'
import { findCredentials } from '../../../../runtime/node/objects/credentials.ts'
import {
  defineSink,
  type PartitionOffset,
  type PluginContext,
  type SinkRecord,
  type SinkTask,
  type TopicPartition,
} from '../../api/index.ts'
import { type S3Config, s3Config } from './config.ts'
import type { Format } from './formats/format.ts'
import { bytesFormat, jsonFormat } from './formats/lines.ts'
import { PartitionWriter, type WriterEnvironment } from './partition-writer.ts'
import { Partitioner } from './partitioner.ts'

/** For all partitions and objects of a task. */
const BUFFERED_BYTES_MAX = 8 * 1024 * 1024
const SPOOLED_BYTES_DEFAULT = 1024 * 1024 * 1024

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

async function openBucket(config: S3Config, { clock, http, signal }: PluginContext): Promise<Bucket> {
  const { 's3.ssea.name': encryption, 's3.sse.kms.key.id': kmsKey, 's3.acl.canned': acl } = config
  const { 'aws.access.key.id': accessKeyId, 'aws.secret.access.key': secretAccessKey } = config
  const keys = accessKeyId ? { accessKeyId, secretAccessKey } : undefined
  return new Bucket(clock, http, {
    name: config['s3.bucket.name'],
    region: config['s3.region'],
    endpoint: config['store.url'] || undefined,
    usesPathStyle: config['s3.path.style.access.enabled'] ?? undefined,
    credentials: await findCredentials(
      keys,
      config['s3.region'],
      'Set aws.access.key.id and aws.secret.access.key',
    ),
    objectHeaders: {
      ...(encryption && { 'x-amz-server-side-encryption': encryption }),
      ...(kmsKey && { 'x-amz-server-side-encryption-aws-kms-key-id': kmsKey }),
      ...(acl && { 'x-amz-acl': acl }),
    },
    signal,
  })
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
    for (const writer of writers) writer.rotateIfDue(nowMs)
    for (const record of records)
      if (record.value !== null || config['behavior.on.null.values'] === 'fail')
        this.#writerOf(record.original).append(record, nowMs)
    this.#rotateLargest(writers)

    for (const writer of writers) writer.onBatchEnd(true)
    for (const writer of writers) await writer.upload()
    if (writers.reduce((sum, writer) => sum + writer.memoryBytes, 0) > BUFFERED_BYTES_MAX)
      await this.#spill(writers)
    for (const writer of writers) writer.onBatchEnd(false)
  }

  async onTopicDeleted(partitions: readonly TopicPartition[]): Promise<void> {
    for (const partition of partitions) await this.#writerOf(partition).uploadRest()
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

  /** Keeps the open segments of all partitions within `spool.size.bytes`. */
  #rotateLargest(writers: readonly PartitionWriter[]): void {
    const { 'spool.size.bytes': given, 'rotate.size.bytes': segmentBytes } = this.#env.config
    const bytesMax = given ?? Math.max(SPOOLED_BYTES_DEFAULT, segmentBytes)
    let excess = writers.reduce((sum, writer) => sum + writer.openBytes, -bytesMax)
    if (excess <= 0) return

    for (const writer of writers.toSorted((a, b) => b.openBytes - a.openBytes)) {
      excess -= writer.openBytes
      writer.rotate()
      if (excess <= 0) return
    }
  }

  /** If the disk is full, an upload frees both it and the memory. */
  async #spill(writers: readonly PartitionWriter[]): Promise<void> {
    const { context } = this.#env
    try {
      for (const writer of writers) await writer.spill()
      context.setWarning('spool', null)
    } catch (error) {
      const message = `Objects are uploaded early, because TMPDIR cannot hold them: ${messageOf(error)}`
      context.setWarning('spool', message)
      for (const writer of writers) writer.rotate()
      for (const writer of writers) await writer.upload()
    }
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
  validate: (config, context) =>
    openBucket(config, context)
      .then((bucket) => bucket.check())
      .then(
        () => ({}),
        (error: Error) => ({ 's3.bucket.name': error.message }),
      ),
  async startTask(config, context) {
    const bucket = await openBucket(config, context)
    const format = await loadFormat(config)
    return new S3Task({ config, context, bucket, format, partitioner: new Partitioner(config) })
  },
})
