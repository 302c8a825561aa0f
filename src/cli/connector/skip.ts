/** `sluice connector skip`: lets a halted sink go on without the record at which it fails. */
import type { Command } from 'commander'
import { planSinkSkip } from '../../admin-tools/connector-skip.ts'
import type { CliContext } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { type OutputFormat, printResult } from '../output.ts'
import { confirmChange, type PlanFlags, withLossFlags } from '../safeguards.ts'
import { type ConnectFlags, connectOf, withConnectFlags } from './connect-client.ts'

interface SkipFlags extends ConnectFlags, PlanFlags {
  readonly output: OutputFormat
  readonly topic?: string
  readonly partition?: number
  readonly offset?: number
}

async function skip(context: CliContext, name: string, flags: SkipFlags): Promise<void> {
  const connect = await connectOf(context, flags)
  const { records, losses, execute } = await planSinkSkip(
    async (method, path, body) =>
      JSON.parse((await connect(method, path, body && JSON.stringify(body))) || 'null'),
    name,
    flags,
  )

  const isExecuted = await confirmChange(context.terminal, flags, losses)
  if (isExecuted) await execute()
  await printResult(
    context.terminal,
    flags.output,
    records.map(
      ({ topic, partition, offset }) =>
        `${isExecuted ? 'Skipping' : 'Would skip'} offset ${offset} of ${topic}-${partition}.`,
    ),
    { name, action: 'skip', records, dryRun: flags.dryRun },
  )
}

export function addSkipCommand(connector: Command, context: CliContext): void {
  const command = connector
    .command('skip <name>')
    .description('let a halted sink go on without the record at which it fails')
  withLossFlags(withClusterFlags(withConnectFlags(command), context))
    .option('-t, --topic <name>', 'skip only in this topic')
    .option('-p, --partition <number>', 'skip only in this partition', parseWholeNumber)
    .option('--offset <offset>', 'skip only if the sink has halted at this offset', parseWholeNumber)
    .action((name: string, flags: SkipFlags) => skip(context, name, flags))
}
