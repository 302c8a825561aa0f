/** Recognizes the window that Kafka Streams and SQL write after a key. It is a guess, so the key's own text stays as it is. */
import type { Payload } from '../api/records.ts'

const TIME_SIZE = 8
const EARLIEST_MS = Date.UTC(2000, 0)
const LATEST_MS = Date.UTC(2200, 0)

/** The time that ends at `end`, if a key of at least one byte precedes it. */
function timeBefore(bytes: Buffer, end: number): number | null {
  const ms = end > TIME_SIZE ? Number(bytes.readBigInt64BE(end - TIME_SIZE)) : 0
  return ms >= EARLIEST_MS && ms < LATEST_MS ? ms : null
}

/** A session has its end before its start. The size of another window is not in the key. */
export function windowOf(bytes: Buffer, recognize: (key: Buffer) => Payload): Payload['window'] {
  const startMs = timeBefore(bytes, bytes.length)
  if (startMs === null) return undefined
  const endMs = timeBefore(bytes, bytes.length - TIME_SIZE)
  const isSession = endMs !== null && endMs >= startMs
  const { format, text, problem } = recognize(bytes.subarray(0, (isSession ? -2 : -1) * TIME_SIZE))
  return problem === undefined ? { key: { format, text }, startMs, ...(isSession && { endMs }) } : undefined
}
