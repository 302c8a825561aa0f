/** Recognizes the keys of windowed results, which Kafka Streams and SQL write with the window's bytes after the key. */
import type { SinkRecord } from './records.ts'

const TIME_SIZE = 8

export const WINDOWED_KEY_ADVICE =
  "In SQL, write the result with FORMAT='JSON_CONNECT', whose keys have the window as fields, and read it with JsonConverter. " +
  'Or select AS_VALUE(key) and WINDOWSTART into the value, and take the identity from there'

/** A guess, so it may only refuse or advise: the bytes end with a time in milliseconds before the year 10889. */
export function endsLikeWindow(key: Buffer | null): boolean {
  return key !== null && key.length > TIME_SIZE && key.readUInt16BE(key.length - TIME_SIZE) === 0
}

/** For a sink that identifies what it stores by the key. Every record of the topic would fail, so this is never a DataError. */
export function refuseWindowedKey({ hasKeySuffix, original }: SinkRecord, remedy: string): void {
  if (hasKeySuffix)
    throw new Error(
      `The keys of topic ${original.topic} have bytes after their value, as those of a windowed result have. ` +
        `Without them, the windows of a key would overwrite each other. ${WINDOWED_KEY_ADVICE}, with ${remedy}`,
    )
}
