/** `sluice usage`: bytes in, bytes out and stored byte-hours per topic and principal, and their cost. */

import { type Command, Option } from 'commander'
import type { UsagePeriod, UsageRow } from '../../client/index.ts'
import { Admin } from '../../client/internal.ts'
import { messageOf } from '../../common/errors.ts'
import { csv } from '../../formats/csv.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { outputOption, withConnectionFlags } from '../grammar/flags.ts'
import { type OutputFormat, printRows, type Row, table, warn } from '../output.ts'
import { formatHour, parsePeriod } from './period.ts'

type NameColumn = 'topic' | 'principal'

interface UsageFlags extends Omit<ClusterFlags, 'output'> {
  readonly from?: string
  readonly to?: string
  readonly by?: NameColumn
  readonly prices?: string
  readonly output: OutputFormat | 'csv'
}

type PricedRow = UsageRow & { readonly cost: number }
type Pricing = (rows: readonly UsageRow[]) => PricedRow[]

const AMOUNTS = ['bytesIn', 'bytesOut', 'storedByteHours'] as const
const REMOTE = 'remoteByteHours'
const COST_DECIMALS = 6

const withoutCost: Pricing = (rows) => rows.map((row) => ({ ...row, cost: 0 }))

async function readPricing({ world, terminal }: CliContext, path: string): Promise<Pricing> {
  const { costOf, parsePriceList, unusedLines } = await import('../../formats/price-list.ts')
  try {
    const bytes = world.readFile?.(path) ?? null
    if (bytes === null) throw new Error('it does not exist')
    const list = parsePriceList(bytes, (message) => warn(terminal, `${path}: ${message}`))
    return (rows) => {
      const unused = unusedLines(list, rows)
      if (unused.length > 0)
        terminal.writeError(
          `sluice: these lines of ${path} match no topic of the report: ${unused.join(', ')}\n`,
        )
      return rows.map((row) => ({ ...row, cost: costOf(list, row) }))
    }
  } catch (error) {
    throw new Error(`cannot read the price file ${path}: ${messageOf(error)}`)
  }
}

/** Rounds only the sums. */
function sumOf(rows: readonly PricedRow[], hasCost: boolean): Row {
  const sum = (name: (typeof AMOUNTS)[number] | typeof REMOTE | 'cost'): number =>
    rows.reduce((total, row) => total + row[name], 0)
  return {
    ...Object.fromEntries(AMOUNTS.map((name) => [name, Math.round(sum(name))])),
    [REMOTE]: Math.round(sum(REMOTE)),
    ...(hasCost && { cost: Number(sum('cost').toFixed(COST_DECIMALS)) }),
  }
}

function summarize(rows: readonly PricedRow[], names: readonly NameColumn[], hasCost: boolean): Row[] {
  const groups = Map.groupBy(rows, (row) => names.map((name) => row[name]).join('\0'))
  return [...groups]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, group]) => ({
      ...Object.fromEntries(names.map((name) => [name, group[0]?.[name] ?? null])),
      ...sumOf(group, hasCost),
    }))
}

async function print(
  { terminal }: CliContext,
  flags: UsageFlags,
  period: UsagePeriod,
  priced: readonly PricedRow[],
): Promise<void> {
  const hasCost = flags.prices !== undefined
  const names: NameColumn[] = flags.by === undefined ? ['topic', 'principal'] : [flags.by]
  const hasRemote = priced.some((row) => row[REMOTE] > 0)
  // The optional column comes last, so that it shifts no other in a spreadsheet.
  const columns = [...names, ...AMOUNTS, ...(hasCost ? ['cost'] : []), ...(hasRemote ? [REMOTE] : [])]
  const rows = summarize(priced, names, hasCost)
  if (flags.output === 'csv') await terminal.write(csv(rows, columns))
  else if (flags.output !== 'table') await printRows(terminal, flags.output, rows, columns)
  else {
    const total = {
      ...Object.fromEntries(names.map((name, index) => [name, index === 0 ? '(total)' : ''])),
      ...sumOf(priced, hasCost),
    }
    const title = `Usage from ${formatHour(period.from)} to ${formatHour(period.to)}`
    await terminal.write(`${title}\n\n${table([...rows, total], columns)}`)
  }
}

export function addUsageCommand(program: Command, context: CliContext): void {
  const { terminal, world } = context
  const command = program
    .command('usage')
    .description('report bytes in, bytes out and storage per topic and principal')
    .option(
      '--from <time>',
      'first hour, as 2026-03, 2026-03-15 or 2026-03-15T08:00; in UTC (default: this month)',
    )
    .option('--to <time>', 'end of the period, which is not included (default: the end of this hour)')
    .addOption(new Option('--by <name>', 'sum per topic or per principal').choices(['topic', 'principal']))
    .option(
      '--prices <file>',
      'CSV with the columns topic, per_gib_in, per_gib_out, per_gib_month and, for tiered storage, per_gib_month_remote',
    )
  withConnectionFlags(command, context).addOption(outputOption().choices(['table', 'json', 'jsonl', 'csv']))
  command.action((flags: UsageFlags) =>
    withCluster(context, flags, async (cluster) => {
      const period = parsePeriod(flags, world.clock.wallMs())
      const pricing = flags.prices === undefined ? withoutCost : await readPricing(context, flags.prices)
      const { rows, isEnabled, incompleteBrokerIds } = await new Admin(cluster).describeUsage(period)
      await print(context, flags, period, pricing(rows))
      if (!isEnabled)
        terminal.writeError(
          'sluice: metering is off. Set the broker config usage.metering.enable=true to start it.\n',
        )
      if (incompleteBrokerIds.length > 0)
        terminal.writeError(
          `sluice: the latest usage of these brokers may be missing, because they are down or cannot write it: ${incompleteBrokerIds.join(', ')}\n`,
        )
    }),
  )
}
