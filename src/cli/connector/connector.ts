/** `sluice connector`: the commands for Connect's REST API. */

import type { Command } from 'commander'
import { type SinkRecordPosition, skippableRecords } from '../../admin-tools/connector-skip.ts'
import { overallState } from '../../admin-tools/connector-state.ts'
import { describeConnectorDeletion } from '../../admin-tools/impact/losses.ts'
import { parseProperties } from '../../common/config/properties.ts'
import { messageOf } from '../../common/errors.ts'
import { commandLine, commandWords, shellWord } from '../command-line.ts'
import type { CliContext } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectPair, collectText } from '../grammar/repetition.ts'
import { escapeControls, type OutputFormat, printResult, printRows, type Row } from '../output.ts'
import { confirmChange, confirmLosses, type PlanFlags, withLossFlags } from '../safeguards.ts'
import { readText } from '../schema/schema-file.ts'
import { type CallConnect, type ConnectFlags, connectOf, withConnectFlags } from './connect-client.ts'
import { compareOffsets } from './offsets.ts'
import { addSkipCommand } from './skip.ts'
import { addVerifyCommand } from './verify.ts'

interface Flags extends ConnectFlags, PlanFlags {
  readonly output: OutputFormat
  readonly file?: readonly string[]
  readonly set?: Readonly<Record<string, string>>
  readonly failed?: boolean
  readonly all?: boolean
}

interface Call extends CliContext {
  readonly connect: CallConnect
  readonly flags: Flags
}

interface State {
  readonly id?: number
  readonly state: string
  readonly worker_id: string
  readonly trace?: string
  readonly last_commit_age_ms?: number
  readonly figures?: { readonly skipped_records?: number; readonly last_skipped?: string }
  readonly problems?: readonly {
    readonly kind: string
    readonly subject: string
    readonly message: string
    readonly record?: SinkRecordPosition
  }[]
}

interface Status {
  readonly name: string
  readonly type: string
  readonly connector: State
  readonly tasks: readonly State[]
}

const FILE_BYTES_MAX = 1_000_000

const pathOf = (name: string, part = ''): string => `/connectors/${encodeURIComponent(name)}${part}`

function report({ terminal, flags }: Call, name: string, action: string, sentence: string): Promise<void> {
  return printResult(terminal, flags.output, sentence, { name, action, dryRun: flags.dryRun })
}

/** `JSON.parse` gives no position for some errors. */
async function locateJsonError(text: string): Promise<string> {
  const { parse } = await import('lossless-json')
  try {
    parse(text, null, { onDuplicateKey: ({ newValue }) => newValue })
    return ''
  } catch (error) {
    const [, position] = /at position (\d+)$/.exec(messageOf(error)) ?? []
    if (position === undefined) return ''
    const lines = text.slice(0, Number(position)).split('\n')
    return ` at line ${lines.length}, column ${(lines.at(-1) as string).length + 1}. JSON allows no comments or trailing commas`
  }
}

/** A file has a body of `POST /connectors`, a JSON config, or properties. */
async function readConfigFile({ terminal }: Call, file: string): Promise<object> {
  const text = await readText(terminal, file, 'auto', FILE_BYTES_MAX)
  const isJson = file.endsWith('.json') || /^\s*\{/.test(text)
  let parsed: { name?: string; config?: object }
  try {
    parsed = isJson
      ? JSON.parse(text)
      : Object.fromEntries(parseProperties(text).map(({ key, value }) => [key, value]))
  } catch {
    // The parser's message would quote the file, which may hold a password.
    const problem = isJson
      ? `not valid JSON${await locateJsonError(text)}`
      : 'neither JSON nor a valid properties file'
    throw new Error(`${file} is ${problem}`)
  }
  return { ...(parsed.config ?? parsed), ...(parsed.name !== undefined && { name: parsed.name }) }
}

async function readConfig(
  call: Call,
  name: string | undefined,
): Promise<Record<string, string> & { name: string }> {
  const { file: files = [], set } = call.flags
  const config: Record<string, string> = {}
  for (const file of files) {
    const earlierName = config.name
    Object.assign(config, await readConfigFile(call, file))
    if (earlierName !== undefined && config.name !== earlierName)
      throw new Error(
        `the files are merged into one config, but name both ${earlierName} and ${config.name}; sluice apply takes several connectors`,
      )
  }

  const own = name ?? set?.name ?? config.name
  if (own === undefined) throw new Error('name the connector, as an argument or in its file')
  return { ...config, ...set, name: own }
}

async function list({ terminal, connect, flags }: Call): Promise<void> {
  const all: Record<string, { status: Status }> = JSON.parse(
    await connect('GET', '/connectors?expand=status'),
  )
  const rows = Object.values(all).map(({ status: { name, type, connector, tasks } }): Row => {
    const count = (...states: string[]): number => tasks.filter(({ state }) => states.includes(state)).length
    const overall = overallState({ connector, tasks })
    return {
      name,
      type,
      // Programs know `state` as that of the connector alone.
      state: flags.output === 'table' ? overall : connector.state,
      overall,
      tasks: tasks.length,
      running: count('RUNNING'),
      failing: count('FAILED', 'RESTARTING'),
    }
  })
  await printRows(terminal, flags.output, rows, ['name', 'type', 'state', 'tasks', 'running', 'failing'])
}

async function status({ terminal, connect, flags }: Call, name: string): Promise<void> {
  const { connector, tasks }: Status = JSON.parse(await connect('GET', pathOf(name, '/status')))
  const rows = [connector, ...tasks].map(
    ({ id, state, worker_id: worker, trace = null, problems = [], last_commit_age_ms: ageMs, figures }) => ({
      part: id === undefined ? 'connector' : `task ${id}`,
      state,
      worker,
      error: trace?.split('\n')[0] ?? null,
      trace,
      problems,
      ...(figures?.last_skipped && {
        skipped: `Skipped records: ${figures.skipped_records}. The last: ${figures.last_skipped}`,
      }),
      ...(ageMs !== undefined && { lastCommitAgeMs: ageMs }),
    }),
  )
  const withAllProblems = rows.flatMap((row): Row[] => [
    row,
    ...row.problems.slice(1).map(({ message }) => ({ part: '', state: '', worker: '', error: message })),
    ...(row.skipped && !row.problems.some(({ subject }) => subject === 'skipped records')
      ? [{ part: '', state: '', worker: '', error: row.skipped }]
      : []),
  ])
  await printRows(terminal, flags.output, flags.output === 'table' ? withAllProblems : rows, [
    'part',
    'state',
    'worker',
    'error',
  ])
  const ages = rows.flatMap((row) => row.lastCommitAgeMs ?? [])
  if (flags.output === 'table' && ages.length > 0)
    await terminal.write(`Last commit: ${Math.round(Math.min(...ages) / 1_000)} s ago\n`)
  if (flags.output === 'table' && tasks.flatMap(skippableRecords).length > 0)
    await terminal.write(
      'To go on, fix the cause and run sluice connector restart, or leave the record out with sluice connector skip.\n',
    )
  if (rows.some(({ state }) => state === 'FAILED')) terminal.setExitCode(1)
}

async function showConfig({ terminal, connect, flags }: Call, name: string): Promise<void> {
  const config: Record<string, string> = JSON.parse(await connect('GET', pathOf(name, '/config')))
  await printResult(
    terminal,
    flags.output,
    Object.entries(config).map((entry) => entry.join('=')),
    config,
  )
}

async function create(call: Call, name?: string): Promise<void> {
  const config = await readConfig(call, name)
  await call.connect('POST', '/connectors', JSON.stringify({ name: config.name, config }))
  await report(call, config.name, 'create', `Created connector ${config.name}.`)
}

async function update(call: Call, name?: string): Promise<void> {
  const config = await readConfig(call, name)
  await call.connect(
    call.flags.file === undefined ? 'PATCH' : 'PUT',
    pathOf(config.name, '/config'),
    JSON.stringify(config),
  )
  await report(call, config.name, 'update', `Updated connector ${config.name}.`)
}

async function validate(call: Call, name?: string): Promise<void> {
  const config = await readConfig(call, name)
  const plugin = config['connector.class']
  if (plugin === undefined) throw new Error('connector.class: is required')
  const path = `/connector-plugins/${encodeURIComponent(plugin)}/config/validate`
  const {
    configs,
    warnings = [],
  }: { configs: { value: { errors: string[] } | null }[]; warnings?: string[] } = JSON.parse(
    await call.connect('PUT', path, JSON.stringify(config)),
  )
  const errors = configs.flatMap(({ value }) => value?.errors ?? [])
  const verdict = errors.length > 0 ? errors : ['The config is valid.']
  const lines = [...verdict, ...warnings.map((warning) => `Warning: ${warning}`)]
  await printResult(call.terminal, call.flags.output, lines, {
    name: config.name,
    errors,
    ...(warnings.length > 0 && { warnings }),
  })
  if (errors.length > 0) call.terminal.setExitCode(1)
}

async function plugins({ terminal, connect, flags }: Call, plugin?: string): Promise<void> {
  const path =
    plugin === undefined ? `?connectorsOnly=${!flags.all}` : `/${encodeURIComponent(plugin)}/config`
  const columns =
    plugin === undefined ? ['class', 'type', 'version'] : ['name', 'type', 'default_value', 'documentation']
  await printRows(
    terminal,
    flags.output,
    JSON.parse(await connect('GET', `/connector-plugins${path}`)),
    columns,
  )
}

/** A change that needs only the connector's name. */
function simple(part: string, action: string, past: string) {
  return async (call: Call, name: string): Promise<void> => {
    await call.connect('PUT', pathOf(name, part))
    await report(call, name, action, `${past} connector ${name}.`)
  }
}

async function restart(call: Call, name: string): Promise<void> {
  await call.connect(
    'POST',
    pathOf(name, `/restart?includeTasks=true&onlyFailed=${call.flags.failed === true}`),
  )
  await report(call, name, 'restart', `Restarting connector ${name}.`)
}

async function showOffsets({ terminal, connect }: Call, name: string): Promise<void> {
  await terminal.write(`${escapeControls(await connect('GET', pathOf(name, '/offsets')))}\n`)
}

async function remove(call: Call, name: string): Promise<void> {
  const config: Record<string, string> = JSON.parse(await call.connect('GET', pathOf(name, '/config')))
  if (!(await confirmLosses(call.terminal, call.flags, describeConnectorDeletion(name, config))))
    return report(call, name, 'delete', `Would delete connector ${name}.`)
  await call.connect('DELETE', pathOf(name))
  await report(call, name, 'delete', `Deleted connector ${name}.`)
}

/** Without a file, it resets them. */
async function changeOffsets(call: Call, name: string, file?: string): Promise<void> {
  const { terminal, connect, flags } = call
  const path = pathOf(name, '/offsets')
  const wanted = file === undefined ? undefined : await readText(terminal, file, 'auto', FILE_BYTES_MAX)
  const action = wanted === undefined ? 'reset-offsets' : 'set-offsets'
  const { losses, undo } = await compareOffsets(name, await connect('GET', path), wanted)
  if (!(await confirmChange(terminal, flags, losses)))
    return report(call, name, action, `Would change the offsets of connector ${name}.`)

  await connect(wanted === undefined ? 'DELETE' : 'PATCH', path, wanted)
  await report(
    call,
    name,
    action,
    `${wanted === undefined ? 'Reset' : 'Altered'} the offsets of connector ${name}.`,
  )
  if (undo === null) return
  // The URL may have a password.
  const worker = flags.connect === undefined ? [] : ['--connect', flags.connect.replace(/\/\/.*@/, '//')]
  const authority = flags.connectCa === undefined ? [] : ['--connect-ca', flags.connectCa]
  // With its input piped, the command cannot ask.
  const words = commandWords('connector set-offsets', [name, '-'], [...worker, ...authority, '--execute'])
  terminal.writeError(`To undo this: printf %s ${shellWord(undo)} | ${commandLine(words, flags)}\n`)
}

export function addConnectorCommands(program: Command, context: CliContext): void {
  const connector = program.command('connector').description('manage the connectors of a Connect cluster')
  const add = (
    usage: string,
    description: string,
    run: (call: Call, first: string, second: string) => Promise<void>,
  ): Command => {
    const command = withClusterFlags(
      withConnectFlags(connector.command(usage).description(description)),
      context,
    )
    return command.action(async () => {
      const flags = command.opts<Flags>()
      return await run(
        { ...context, flags, connect: await connectOf(context, flags) },
        ...(command.args as [string, string]),
      )
    })
  }

  add('list', 'list the connectors, with the states of their tasks', list)
  add(
    'status <name>',
    "show the states and errors of a connector's tasks; exits with 1 if one has failed",
    status,
  )
  add('config <name>', "show a connector's config", showConfig)

  for (const command of [
    add('create [name]', 'create a connector', create),
    add(
      'update [name]',
      'change configs with --set, or replace or create the whole config with --file',
      update,
    ),
    add('validate [name]', 'check a config without storing it', validate),
  ])
    command
      .option(
        '-f, --file <path>',
        'JSON or properties; - is standard input; repeatable, and a later file overrides an earlier one',
        collectText,
      )
      .option('--set <key=value>', 'set a config, repeatable; overrides the file', collectPair)

  add('pause <name>', 'pause the tasks', simple('/pause', 'pause', 'Pausing'))
  add('resume <name>', 'resume a paused or stopped connector', simple('/resume', 'resume', 'Resuming'))
  add('stop <name>', 'remove the tasks, so that offsets can be changed', simple('/stop', 'stop', 'Stopping'))
  add('restart <name>', 'restart a connector and its tasks', restart).option(
    '--failed',
    'only what has failed',
  )
  withLossFlags(add('delete <name>', 'delete a connector, and keep its offsets', remove))

  add('offsets <name>', 'print the offsets as JSON', showOffsets)
  withLossFlags(
    add(
      'set-offsets <name> <file>',
      'alter the offsets of a stopped connector, from such JSON',
      changeOffsets,
    ),
  )
  withLossFlags(add('reset-offsets <name>', 'make a stopped connector start over', changeOffsets))
  addSkipCommand(connector, context)
  addVerifyCommand(connector, context)
  add('plugins [plugin]', "list the connector plugins, or one plugin's configs", plugins).option(
    '--all',
    'also converters, transforms and predicates',
  )
}
