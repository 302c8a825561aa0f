/** Prints what a restore loses. */
import { type Loss, lossesByPartition } from '../../common/reports/restore-losses.ts'
import type { CliContext } from '../context.ts'
import { countOf, type OutputFormat, table, warn } from '../output.ts'

/** Such as "12 offsets of 2 partitions". */
export function lossAmount(losses: readonly Loss[]): string {
  const partitions = lossesByPartition(losses)
  const offsetCount = partitions.reduce((sum, one) => sum + one.offsetCount, 0)
  return `${countOf(offsetCount, 'offset')} of ${countOf(partitions.length, 'partition')}`
}

/** The consequences go to standard error in every format. The caller puts the ranges into its JSON. */
export async function printLosses(
  { terminal }: CliContext,
  output: OutputFormat,
  losses: readonly Loss[],
): Promise<void> {
  if (losses.length === 0) return
  const partitions = lossesByPartition(losses)
  const rows = partitions.flatMap(({ topic, partition, ranges }) =>
    ranges.map(({ fromOffset, toOffset, cause, objectKey }) => ({
      topic,
      partition,
      firstOffset: fromOffset,
      lastOffset: toOffset - 1,
      cause,
      object: objectKey,
    })),
  )
  const columns = ['topic', 'partition', 'firstOffset', 'lastOffset', 'cause', 'object']
  if (output === 'table') await terminal.write(`${table(rows, columns)}\n`)

  warn(
    terminal,
    `The point lacks ${lossAmount(losses)}. A transaction that had records there is restored only in part.`,
  )
  const notes = partitions.flatMap(({ topic, consequences }) =>
    consequences.map((text) => `${topic}: ${text}.`),
  )
  for (const note of new Set(notes)) warn(terminal, note)
}
