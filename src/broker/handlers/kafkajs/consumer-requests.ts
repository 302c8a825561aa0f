/** Recognizes the requests of a kafkajs consumer, to which the departures from Kafka's group protocol are limited. */
import { mayBeKafkajs } from '../../forwarding/legacy-producer.ts'
import type { Call } from '../common/handler.ts'

const VERSIONS = {
  Fetch: 11,
  ListOffsets: 3,
  JoinGroup: 5,
  SyncGroup: 3,
  Heartbeat: 3,
  OffsetFetch: 4,
} as const

export function isKafkajsRequest(
  api: keyof typeof VERSIONS,
  { apiVersion, connection, forwardedFor }: Pick<Call<never>, 'apiVersion' | 'connection' | 'forwardedFor'>,
): boolean {
  return apiVersion === VERSIONS[api] && mayBeKafkajs(forwardedFor ?? connection)
}
