/** A group's dead letter topic. The broker and the tools must agree on it, and existing topics depend on its name. */

export const DEAD_LETTER_TOPIC_PREFIX = 'dlq.'
/** A broker writes the letters of share groups only to a topic that has this config (KIP-1191). */
export const DEAD_LETTER_OPT_IN = 'errors.deadletterqueue.group.enable'

/** A letter may be the last copy of its record, so nothing removes it. */
export const DEAD_LETTER_RETENTION: Readonly<Record<string, string>> = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
}

/** By the default names of Sluice, and of Spring before and since its version 3.3. A name is a guess, so it only chooses what is listed or warned of. */
export function isDeadLetterTopic(name: string): boolean {
  return name.startsWith(DEAD_LETTER_TOPIC_PREFIX) || /(-dlt|\.DLT)$/.test(name)
}

/** For a group's topic. A letter is larger than its record, which may have been compressed. */
export const DEAD_LETTER_TOPIC_CONFIGS: Readonly<Record<string, string>> = {
  ...DEAD_LETTER_RETENTION,
  [DEAD_LETTER_OPT_IN]: 'true',
  'max.message.bytes': String(64 * 1024 * 1024),
}

const TOPIC_NAME_LENGTH_MAX = 249
const HASH_DIGITS = 16
const HASH_SUFFIX = new RegExp(`--[0-9a-f]{${HASH_DIGITS}}$`)

/** FNV-1a with 64 bits, over UTF-8. */
function hashOf(text: string): string {
  let hash = 0xcbf29ce484222325n
  for (const byte of Buffer.from(text)) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n)
  return hash.toString(16).padStart(HASH_DIGITS, '0')
}

/**
 * Returns `dlq.GROUP`. If that is not a valid topic name, it is shortened, `-` replaces each illegal character, and a hash of
 * the id keeps it apart from other groups' topics. An id that already ends like such a name gets a hash too.
 */
export function deadLetterTopicOf(groupId: string): string {
  const name = DEAD_LETTER_TOPIC_PREFIX + groupId
  const legal = name.replace(/[^\w.-]/gu, '-')
  if (legal === name && name.length <= TOPIC_NAME_LENGTH_MAX && !HASH_SUFFIX.test(name)) return name

  const suffix = `--${hashOf(groupId)}`
  return legal.slice(0, TOPIC_NAME_LENGTH_MAX - suffix.length) + suffix
}
