/** Consumers that fetch large records from a node and never read the responses. */
import { connect } from 'node:net'
import type { Kafka } from 'kafkajs'
import { encodeRequest } from '../../../../src/protocol/header.ts'
import { fetch } from '../../../../src/protocol/messages/fetch.ts'
import type { BrokerCluster } from '../../../cluster/support/broker-cluster.ts'
import { fetchBody } from '../../../cluster/support/raw-requests.ts'
import { pause } from '../script.ts'

const CONSUMERS_PER_SIZE = 75
const STALL_MS = 15_000
/** One record is above the fetch's limit, and one below. */
const RECORD_BYTES = { large: 10_000_000, medium: 900_000 }

/** Gives each node a partition of each size. */
export async function writeLargeRecords(kafka: Kafka, nodes: readonly number[]): Promise<void> {
  const admin = kafka.admin()
  const producer = kafka.producer()
  await producer.connect()

  const replicaAssignment = nodes.map((node) => ({ partition: node - 1, replicas: [node] }))
  const configEntries = Object.entries({ 'max.message.bytes': '20000000', 'retention.bytes': '-1' }).map(
    ([name, value]) => ({ name, value }),
  )
  for (const [topic, bytes] of Object.entries(RECORD_BYTES)) {
    await admin.createTopics({ topics: [{ topic, replicaAssignment, configEntries }] })
    const messages = nodes.map((node) => ({ partition: node - 1, value: Buffer.alloc(bytes) }))
    await producer.send({ topic, messages })
  }
  await Promise.all([admin.disconnect(), producer.disconnect()])
}

export async function stallConsumers(cluster: BrokerCluster, node: number): Promise<void> {
  const sockets = Object.keys(RECORD_BYTES).flatMap((topic) => {
    const body = fetchBody(topic, { partition: node - 1, partitionMaxBytes: 1_048_576, maxWaitMs: 500 })
    const request = Buffer.concat(encodeRequest(fetch, 11, 1, 'stalled', body))
    return Array.from({ length: CONSUMERS_PER_SIZE }, () => {
      // The broker may close a stalled connection.
      const socket = connect(cluster.portOf(node), cluster.hostOf(node)).on('error', () => {})
      // Several responses exceed what the kernel buffers.
      socket.write(Buffer.concat(Array(8).fill(request)))
      return socket
    })
  })
  await pause(STALL_MS)
  for (const socket of sockets) socket.destroy()
}
