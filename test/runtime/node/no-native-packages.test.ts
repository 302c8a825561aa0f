/** As in a bundle, or after `--omit=optional`: no native package loads. */
import * as snappy from 'snappy'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { reportMissingPackages } from '../../../src/broker/node/startup-checks/native-packages.ts'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { decompress } from '../../../src/protocol/compression/compression.ts'
import { nodeCodecPool } from '../../../src/runtime/node/codec-pool.ts'
import { collectChunks, decodeChunks } from '../../../src/storage/segment/payload-codecs.ts'
import { hideNativePackages } from '../../protocol/records/hide-native-packages.ts'

const MIB = 2 ** 20
const text = Buffer.from(Array.from({ length: 300_000 }, (_, index) => index % 5_003).join())

hideNativePackages()

it('names what is slower, and why', () => {
  const warn = vi.fn()
  reportMissingPackages({ log: { warn } })
  const reason = 'did not load: Cannot find native binding: GLIBC_2.99 not found'
  expect(warn.mock.calls.flat()).toEqual([
    `Computing checksums is slower, because @node-rs/crc32 ${reason}`,
    `Snappy is slower, because snappy ${reason}`,
    `Writing LZ4 is slower, because lz4-napi ${reason}`,
  ])
})

it('reads a Snappy block above the size for WebAssembly, also as a stream', async () => {
  const bytes = snappy.compressSync(text)
  expect(text.length).toBeGreaterThan(MIB)
  expect(decompress('snappy', bytes, text.length).bytes.equals(text)).toBe(true)
  expect(decompress('snappy', bytes, text.length - 1).error).toBe('too-large')
  expect(decompress('snappy', bytes.subarray(0, -9), text.length).error).toBe('corrupt')
  expect((await collectChunks(decodeChunks('snappy', bytes, nodeCodecPool), text.length)).equals(text)).toBe(
    true,
  )
})

describe('with a cluster', () => {
  let cluster: object
  let client: Client
  beforeAll(async () => {
    cluster = await startCluster()
    client = new Client({ bootstrap: cluster.bootstrap })
  })
  afterAll(async () => {
    await client.close()
    await cluster.close()
  })

  async function createTopic(name: string, compression = 'producer'): Promise<string> {
    await client.admin.createTopics([
      { name, configs: { 'compression.type': compression, 'max.message.bytes': 4 * MIB } },
    ])
    return name
  }

  async function readFirst(topic: string) {
    await using consumer = client.consumer()
    consumer.assign([{ topic, partition: 0, offset: 0 }])
    const [batch] = await vi.waitUntil(async () => {
      const batches = await consumer.poll({ timeoutMs: 50 })
      return batches.length > 0 && batches
    }, 30_000)
    return [consumer.compressionOf(batch), batch.records[0].value.equals(text)]
  }

  it.each(['gzip', 'snappy', 'lz4', 'zstd'])(
    'the client and the broker both write %s',
    async (compression) => {
      const [asSent, recompressed] = [
        await createTopic(compression),
        await createTopic(`to-${compression}`, compression),
      ]
      await client.producer({ compression }).send(asSent, { value: text })
      await client.producer().send(recompressed, { value: text })
      for (const topic of [asSent, recompressed]) expect(await readFirst(topic)).toEqual([compression, true])
    },
  )
})
