/** `sluice recover`: continues a cluster from one surviving voter. The entry point supplies the offline work. */

import type { Command } from 'commander'
import type { CliContext } from '../context.ts'
import { outputOption, withPlanFlags } from '../grammar/flags.ts'
import { collectNumbers, collectText } from '../grammar/repetition.ts'
import { type OutputFormat, printRows } from '../output.ts'
import { dryRunField, runWithPlan } from '../safeguards.ts'

export type Recover = (options: {
  readonly directories: readonly string[]
  readonly keep: readonly number[]
  readonly execute: boolean
}) => Promise<Report>

interface Report {
  readonly nodeId: number
  readonly clusterId: string
  readonly lostNodes: readonly number[]
  readonly lastMetadataMs: number | null
  readonly lostMetadataRecords: number
  readonly usesTiering: boolean
  readonly isRecovered: boolean
  readonly partitions: readonly {
    readonly topic: string
    readonly partition: number
    readonly replicas: readonly number[]
    readonly startOffset: number | null
    readonly endOffset: number | null
    readonly outcome: string
  }[]
}

interface Flags {
  readonly dataDir: string[]
  readonly keep?: number[]
  readonly execute?: boolean
  readonly output: OutputFormat
}

const TIERING_ADVICE =
  'The bucket of tiered storage must be reachable at the start, when partitions adopt the uploads that this node has missed. Other objects are kept: run `sluice bucket status` afterwards.'

function summaryOf({
  nodeId,
  clusterId,
  lostNodes,
  lastMetadataMs,
  lostMetadataRecords,
  partitions,
  usesTiering,
  isRecovered,
}: Report): string {
  const count = (outcome: string): number =>
    partitions.filter((partition) => partition.outcome === outcome).length
  const lastChange =
    lastMetadataMs === null
      ? ''
      : ` Its last metadata change is from ${new Date(lastMetadataMs).toISOString()}.`
  const corruption = `The metadata log is corrupt, and its last ${lostMetadataRecords} records are lost, including any changes of configs and ACLs. Partitions that are not listed here become -stray directories.`
  return [
    `Node ${nodeId} of cluster ${clusterId}. Lost nodes: ${lostNodes.join(', ') || 'none'}.${lastChange}`,
    ...(lostMetadataRecords > 0 ? [corruption] : []),
    `${count('in-sync')} partitions were in sync, ${count('out-of-sync')} may lack acknowledged records, and ${count('lost')} have no surviving replica.`,
    'If the other nodes ran on after this one stopped, everything they accepted since then is missing too.',
    'New records will reuse the offsets of the missing ones, and a consumer that keeps running can skip them without an error.',
    'Stop all consumers before you start the nodes. Before producers resume, reset any group whose committed offset is above an end offset listed here (`sluice group reset`).',
    'The cluster takes no writes until a majority of the configured voters has joined this node. If a majority still has its data, do not recover: start this node as it is, or on an empty directory.',
    ...(usesTiering ? [TIERING_ADVICE] : []),
    isRecovered
      ? `Recovered. Start all nodes with their usual options; the others copy from node ${nodeId}.`
      : 'Nothing was changed. To continue the cluster from this node, repeat the command with --execute.',
    '',
  ].join('\n')
}

export function addRecoverCommand(program: Command, { terminal }: CliContext, recover: Recover): void {
  withPlanFlags(program.command('recover'), 'recover; without it, only show what the node holds')
    .description('continue a cluster from one stopped voter after the majority of voters is lost')
    .requiredOption(
      '--data-dir <dir>',
      "the survivor's data directory, repeatable; name all that it has",
      collectText,
    )
    .option(
      '--keep <ids>',
      'other voters whose data survived, separated by commas; repeatable',
      collectNumbers,
    )
    .addOption(outputOption())
    .action((flags: Flags) =>
      runWithPlan(terminal, flags, async (execute) => {
        const { dataDir, keep = [], output } = flags
        const report = await recover({ directories: dataDir, keep, execute })
        const rows = report.partitions.map((row) => ({
          ...row,
          replicas: row.replicas.join(','),
          replicaIds: row.replicas,
          ...dryRunField(execute),
        }))
        await printRows(terminal, output, rows, [
          'topic',
          'partition',
          'replicas',
          'startOffset',
          'endOffset',
          'outcome',
        ])
        terminal.writeError(summaryOf(report))
        return true
      }),
    )
}
