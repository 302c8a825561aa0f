/** `sluice doctor`: checks a running cluster, or a node's config files, against the production checklist. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { CHECKS, type Finding } from '../../protocol/extensions/check-node.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags, withConfigFlags } from '../grammar/flags.ts'
import { collectList } from '../grammar/repetition.ts'
import { countOf, printResult } from '../output.ts'
import type { StartOptions } from '../start.ts'
import { type Checkup, checkCluster, mergeFindings, type PlacedFinding } from './cluster-check.ts'

/** Rejects if a node would refuse the config. */
export type CheckConfig = (options: Pick<StartOptions, 'configFiles' | 'overrides'>) => Promise<Finding[]>

interface Flags extends ClusterFlags {
  readonly config?: readonly string[]
  readonly set?: Readonly<Record<string, string>>
  readonly skip?: readonly string[]
  readonly failOn: 'warning' | 'error'
}

const EXIT_CODES = { unchecked: 1, findings: 2 } as const
const NAMES: readonly string[] = CHECKS
const OFFLINE_NOTE = 'Topics, clocks, upgrades and clients are checked only in a running cluster.'

const isError = ({ severity }: Finding): boolean => severity === 'error'

function parseCheck(text: string): string {
  if (!NAMES.includes(text)) throw new InvalidArgumentError(`expected some of ${NAMES.join(', ')}.`)
  return text
}

function findingLines({ severity, check, nodeIds, message, remedy }: PlacedFinding): string[] {
  const place =
    nodeIds.length === 0 ? '' : ` (${nodeIds.length === 1 ? 'node' : 'nodes'} ${nodeIds.join(', ')})`
  return [`${severity.toUpperCase()} ${check}${place}: ${message}`, `  ${remedy}`, '']
}

async function report(
  terminal: Terminal,
  checkup: Checkup,
  { skip = [], failOn, output }: Flags,
): Promise<void> {
  const { failures, notes } = checkup
  const findings = checkup.findings
    .filter(({ check }) => !skip.includes(check))
    .sort(
      (a, b) => Number(isError(b)) - Number(isError(a)) || NAMES.indexOf(a.check) - NAMES.indexOf(b.check),
    )
  const errorCount = findings.filter(isError).length
  const warningCount = findings.length - errorCount
  const skippedCount = checkup.findings.length - findings.length
  const isReady = failures.length === 0 && (failOn === 'error' ? errorCount : findings.length) === 0

  const counts = [
    countOf(errorCount, 'error'),
    countOf(warningCount, 'warning'),
    ...(skippedCount > 0 ? [`${skippedCount} skipped`] : []),
    ...(failures.length > 0 ? [`${failures.length} not checked`] : []),
  ].join(', ')
  const lines = [
    ...findings.flatMap(findingLines),
    ...failures.map((failure) => `Not checked: ${failure}`),
    ...notes,
    `${isReady ? 'Ready' : 'Not ready'} for production: ${counts}`,
  ]
  await printResult(terminal, output, lines, {
    isReady,
    errorCount,
    warningCount,
    skippedCount,
    findings,
    failures,
    notes,
  })
  if (!isReady) terminal.setExitCode(failures.length > 0 ? EXIT_CODES.unchecked : EXIT_CODES.findings)
}

export function addDoctorCommand(program: Command, context: CliContext, checkConfig: CheckConfig): void {
  const command = program
    .command('doctor')
    .summary('check a cluster or a config against the production checklist')
    .description(
      'check a cluster or a config against the production checklist; exits with 2 for findings, and with 1 if something could not be checked',
    )
  withClusterFlags(withConfigFlags(command, "check a node's properties file instead of a cluster"), context)
    .option(
      '--skip <checks>',
      `ignore these checks, repeatable: ${NAMES.join(', ')}`,
      collectList(parseCheck),
    )
    .addOption(
      new Option('--fail-on <severity>', 'the lowest severity that fails')
        .choices(['warning', 'error'])
        .default('warning'),
    )
    .action(async (flags: Flags) => {
      const { config, set } = flags
      if (config === undefined && set === undefined)
        return withCluster(context, flags, async (cluster, options) =>
          report(context.terminal, await checkCluster(cluster, options), flags),
        )
      if ((flags.bootstrap ?? flags.commandConfig ?? flags.profile) !== undefined)
        command.error(
          "error: --config and --set check a node's config and no cluster; a client's properties go in --command-config",
        )

      const found = await checkConfig({ configFiles: config ?? [], overrides: Object.entries(set ?? {}) })
      const findings = mergeFindings(found.map((finding) => ({ ...finding, nodeIds: [] })))
      await report(context.terminal, { findings, failures: [], notes: [OFFLINE_NOTE] }, flags)
    })
}
