/** The longest of the nodes' final metadata logs. */
import type { History, ObservedBatch } from '../../history.ts'

export function longestLog({ metadataLogs }: History): readonly ObservedBatch[] {
  return [...metadataLogs.values()].sort((one, other) => other.length - one.length)[0] ?? []
}
