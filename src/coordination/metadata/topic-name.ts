/**
 * Validates topic names, and detects names that would collide in metric names.
 *
 * The error messages match Kafka's, because its tools print them.
 */
const NAME_LENGTH_MAX = 249
const LEGAL_NAME = /^[a-zA-Z0-9._-]+$/

export const OFFSETS_TOPIC = '__consumer_offsets'
export const USAGE_TOPIC = '__sluice_usage'

const internalTopics: ReadonlySet<string> = new Set([
  OFFSETS_TOPIC,
  '__transaction_state',
  '__share_group_state',
  USAGE_TOPIC,
])

/** Clients may read an internal topic, but not produce to it. */
export function isInternalTopic(name: string): boolean {
  return internalTopics.has(name)
}

/** The topic of the metadata log. Clients cannot create or list it. */
export const metadataTopic = '__cluster_metadata'

/** Returns an error message if the name is invalid. */
export function topicNameProblem(name: string): string | undefined {
  if (name === '') return 'Topic name is invalid: the empty string is not allowed'
  if (name === '.' || name === '..') return `Topic name is invalid: '${name}' is not allowed`
  if (name.length > NAME_LENGTH_MAX) {
    return `Topic name is invalid: the length of '${name}' is longer than the max allowed length ${NAME_LENGTH_MAX}`
  }
  if (!LEGAL_NAME.test(name)) {
    return `Topic name is invalid: '${name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'`
  }
  return undefined
}

/** Only a name with a dot or an underscore can collide with another. */
export function hasCollisionChars(name: string): boolean {
  return name.includes('.') || name.includes('_')
}

/** Two topics collide if their normalized names are equal. */
export function normalizeTopicName(name: string): string {
  return name.replaceAll('.', '_')
}
