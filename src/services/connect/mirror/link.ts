/** The two clusters of a flow, and the compacted topics in which it keeps state. */

import { Client, ClientError } from '../../../client/index.ts'
import type { Resources } from '../../../common/resources.ts'
import { closeQuietly } from '../../../common/resources.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import type { KafkaConnection } from '../../common/service.ts'
import { TopicReader } from '../../common/topic-reader.ts'
import type { ServiceWorld } from '../../common/world.ts'
import { RetriableError } from '../api/index.ts'
import type { Flow } from './flow-config.ts'

export interface Link {
  readonly flow: Flow
  readonly source: Client
  readonly target: Client
  readonly clock: Clock
}

const READ_TIMEOUT_MS = 60_000
const TOPIC_CHANGES = ['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID']

export function openClient(world: ServiceWorld, connection: KafkaConnection, resources: Resources): Client {
  const client = new Client(resources.add(world.connect({ ...connection, clientId: 'sluice-mirror' })))
  // Writers have waited for their own records, and the cluster may be down.
  resources.defer(() => closeQuietly({ close: () => client.close({ signal: AbortSignal.abort() }) }))
  return client
}

/** A topic that is deleted fails the calls that name it, until the next refresh drops it from the flow. */
export function retriableIfTopicChanged(error: unknown): never {
  const isChange = error instanceof ClientError && TOPIC_CHANGES.includes(error.code)
  throw isChange ? new RetriableError(error.message, { cause: error }) : error
}

/** For a `catch` that turns one error code into an empty list. */
export function noneIf(code: string): (error: unknown) => never[] {
  return (error) => {
    if (error instanceof ClientError && error.code === code) return []
    throw error
  }
}

/** The latest committed value of each key. A topic that does not exist has none. */
export async function readTable(client: Client, clock: Clock, topic: string): Promise<Map<string, string>> {
  const table = new Map<string, string>()
  const [details] = await client.admin.describeTopics([topic]).catch(noneIf('UNKNOWN_TOPIC_OR_PARTITION'))
  if (details === undefined) return table
  const reader = new TopicReader(
    client,
    clock,
    topic,
    ({ key, value }) =>
      void (value === null ? table.delete(String(key)) : table.set(String(key), String(value))),
    details.partitions.length,
  )
  await reader.catchUp(timeoutSignal(clock, READ_TIMEOUT_MS)).finally(() => reader.close())
  return table
}
