/** The topics and groups that hold the state of a service, for the CLI, the console and SQL. They are known by their default names. */

const TOPICS: readonly (readonly [RegExp, string])[] = [
  [/^_schemas$/, 'the Schema Registry'],
  [/^connect-(configs|offsets|status|statuses)$/, 'Connect'],
  [/^_sluice-sql-/, 'SQL'],
  [/^sluice-mirror-/, 'a mirror'],
  [/^mm2-.*\.internal$|\.checkpoints\.internal$/, 'MirrorMaker'],
  [/^_confluent/, 'a Confluent service'],
]

const GROUP_PROTOCOLS = new Map([
  ['sr', 'the Schema Registry'],
  ['connect', 'Connect'],
])
const GROUP_PREFIX = /^(_sluice-sql-|sluice-mirror-|_confluent)/

const RESEND_GROUP_PREFIX = 'sluice-resend-'

/** Its offsets say which letters of a dead letter topic have been sent again. It is also the transactional id for sending them. */
export function resendGroupOf(topic: string): string {
  return RESEND_GROUP_PREFIX + topic
}

/** The service's name as it stands in a sentence, or null for any other topic. */
export function serviceOfTopic(topic: string): string | null {
  return TOPICS.find(([pattern]) => pattern.test(topic))?.[1] ?? null
}

/** The group of a sink connector is not among them, because its lag concerns the connector's user. */
export function serviceOfGroup(group: {
  readonly groupId: string
  readonly protocolType: string
}): string | null {
  if (group.groupId.startsWith(RESEND_GROUP_PREFIX)) return 'sluice dlq'
  if (GROUP_PREFIX.test(group.groupId)) return serviceOfTopic(group.groupId)
  return GROUP_PROTOCOLS.get(group.protocolType) ?? null
}
