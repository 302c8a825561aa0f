/** The flags of `consume` that select records, and what a search says about its progress and its gaps. */
import { type Command, Option } from 'commander'
import { type Criteria, RecordSearch } from '../../admin-tools/records/search.ts'
import type { ConsumerRecord, PartitionOffset } from '../../client/index.ts'
import { partitionName } from '../../client/internal.ts'
import type { CliContext } from '../context.ts'
import { CLEAR_LINE, countOf, printNotes, warn } from '../output.ts'
import { perSecond } from '../progress.ts'
import type { RegistryFlags } from '../schema/registry-flags.ts'
import { recordTextsOf } from './texts.ts'

export type SearchFlags = Criteria & RegistryFlags

interface Search {
  select(records: readonly ConsumerRecord[]): Promise<readonly ConsumerRecord[]>
  onRange(starts: readonly PartitionOffset[], ends: ReadonlyMap<string, number>): void
  status(matchCount: number, elapsedMs: number): string | null
}

const QUIET_MS = 400

/** A group would commit the records that a search leaves out. */
export function withSearchFlags(command: Command): Command {
  return command
    .addOption(new Option('--key <text>', 'only the records with this key').conflicts('group'))
    .addOption(
      new Option(
        '--search <text>',
        'only those with this text in the key, value or headers, ignoring case',
      ).conflicts('group'),
    )
    .addOption(
      new Option(
        '--filter <expression>',
        "only those that match this CEL, such as 'value.total > 100'",
      ).conflicts('group'),
    )
}

/** `work` gets null if the flags select every record. */
export async function withSearch(
  context: CliContext,
  flags: SearchFlags,
  work: (search: Search | null) => Promise<void>,
): Promise<void> {
  if ((flags.key ?? flags.search ?? flags.filter) === undefined) return work(null)
  const { terminal } = context
  const search = new RecordSearch(flags, await recordTextsOf(context, flags))
  let offsetCount = 0
  let hasMatched = false
  try {
    await search.start()
    await work({
      async select(records) {
        const found = await search.select(records)
        hasMatched ||= found.length > 0
        // The matches may go to the same terminal as the status line.
        if (found.length > 0 && terminal.errorIsTerminal) terminal.writeError(CLEAR_LINE)
        return found
      },
      onRange(starts, ends) {
        offsetCount = starts.reduce(
          (sum, start) => sum + Math.max(0, (ends.get(partitionName(start)) ?? 0) - start.offset),
          0,
        )
      },
      status(matchCount, elapsedMs) {
        const { scannedCount } = search.progress
        const total = offsetCount > 0 ? ` of about ${offsetCount}` : ''
        return elapsedMs < QUIET_MS
          ? null
          : `Scanned ${scannedCount}${total} records, ${perSecond(scannedCount, elapsedMs)}/s, ${matchCount} found`
      },
    })
  } finally {
    search.close()
  }

  const { scannedCount, failedCount, firstFailure, undecodedCount, firstUndecoded } = search.progress
  if (!hasMatched) printNotes(terminal, [`Found no match in ${countOf(scannedCount, 'record')}.`])
  if (failedCount > 0)
    warn(
      terminal,
      `the filter failed on ${countOf(failedCount, 'record')}, which do not match. The first error: ${firstFailure}`,
    )
  if (undecodedCount > 0)
    warn(
      terminal,
      `${countOf(undecodedCount, 'record')} could not be decoded, so a match may have been missed. ${firstUndecoded}. --registry names the registry`,
    )
}
