/** `sluice user …`: manages SCRAM users. No flag takes a password, which would show in the process list and the shell's history. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  listUsers,
  type PasswordPlan,
  planNewUser,
  planPasswordChange,
  planUserDeletion,
} from '../../admin-tools/access/users.ts'
import type { Cluster } from '../../client/internal.ts'
import { listFirst } from '../../common/list-first.ts'
import { decodeText } from '../../common/text-file.ts'
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  scramMechanismByName,
} from '../../protocol/scram-mechanisms.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collector } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { escapeControls, jsonText, printResult, printRows } from '../output.ts'
import { confirmLosses, type PlanFlags, withLossFlags } from '../safeguards.ts'

interface UserFlags extends ClusterFlags, PlanFlags {
  readonly mechanism?: readonly ScramMechanism[]
  readonly iterations?: number
  readonly passwordFile?: string
  readonly generatePassword?: boolean
}

const GENERATED_PASSWORD_BYTES = 18
const PASSWORD_BYTES_MAX = 4_096
const ADDRESSES_SHOWN_MAX = 3

export function addUserCommands(program: Command, context: CliContext): void {
  const user = program.command('user').description('manage SCRAM users')
  const command = (usage: string, description: string): Command =>
    withClusterFlags(user.command(usage).description(description), context)
  const running = (work: typeof create) => (name: string, flags: UserFlags) =>
    withCluster(context, flags, (cluster) => work(context, cluster, name, flags))
  command('list', 'list the users, with their open connections and last use').action((flags: ClusterFlags) =>
    withCluster(context, flags, (cluster) => list(context, cluster, flags)),
  )
  withPasswordFlags(
    command('create <name>', 'create a user; the password comes from a prompt or standard input'),
  )
    .addOption(mechanismOption('default: both'))
    .action(running(create))
  withLossFlags(withPasswordFlags(command('alter <name>', "change a user's password for all its mechanisms")))
    .addOption(mechanismOption('beside those that the user has'))
    .action(running(alter))
  withLossFlags(command('delete <name>', 'delete a user, close its connections and revoke its tokens'))
    .addOption(mechanismOption('default: all'))
    .action(running(remove))
}

export function parseMechanism(text: string): ScramMechanism {
  const mechanism = scramMechanismByName(text)
  if (mechanism === undefined) throw new InvalidArgumentError('expected SCRAM-SHA-256 or SCRAM-SHA-512.')
  return mechanism
}

function mechanismOption(fallback: string): Option {
  return new Option(
    '--mechanism <name>',
    `SCRAM-SHA-256 or SCRAM-SHA-512, repeatable (${fallback})`,
  ).argParser(
    collector<ScramMechanism[]>((text, before = []) => [...new Set([...before, parseMechanism(text)])]),
  )
}

function withPasswordFlags(command: Command): Command {
  const range = `${SCRAM_ITERATIONS_MIN} to ${SCRAM_ITERATIONS_MAX}`
  return command
    .option('--password-file <path>', 'read the password from a file')
    .addOption(
      new Option('--generate-password', 'generate a password and print it').conflicts('passwordFile'),
    )
    .option('--iterations <count>', `rounds of password hashing, ${range}`, (text) => {
      const count = parseWholeNumber(text)
      if (count < SCRAM_ITERATIONS_MIN || count > SCRAM_ITERATIONS_MAX)
        throw new InvalidArgumentError(`expected ${range}.`)
      return count
    })
}

async function list({ terminal }: CliContext, cluster: Cluster, { output }: ClusterFlags): Promise<void> {
  const { users, notes } = await listUsers(cluster)
  // JSON has a row for each credential.
  const rows =
    output === 'table'
      ? users.map(({ user, credentials, connections, addresses, lastUseMs }) => ({
          user,
          mechanisms: credentials.map(({ mechanism }) => mechanism).join(),
          connections,
          lastUse: lastUseMs === null ? null : new Date(lastUseMs).toISOString(),
          from: listFirst(addresses, ADDRESSES_SHOWN_MAX) || null,
        }))
      : users.flatMap(({ user, credentials, ...use }) => credentials.map((one) => ({ user, ...one, ...use })))
  await printRows(terminal, output, rows, ['user', 'mechanisms', 'connections', 'lastUse', 'from'])
  for (const note of notes) terminal.writeError(`${note}\n`)
}

async function create(context: CliContext, cluster: Cluster, user: string, flags: UserFlags): Promise<void> {
  const plan = await planNewUser(cluster, user, { ...flags, mechanisms: flags.mechanism })
  await store(context, user, plan, flags, 'Created')
}

async function alter(context: CliContext, cluster: Cluster, user: string, flags: UserFlags): Promise<void> {
  const plan = await planPasswordChange(cluster, user, { ...flags, mechanisms: flags.mechanism })
  if (await confirmLosses(context.terminal, flags, plan.losses))
    return store(context, user, plan, flags, 'Updated')
  await printResult(context.terminal, flags.output, `Would update user ${user}`, { user, dryRun: true })
}

async function remove(
  { terminal }: CliContext,
  cluster: Cluster,
  user: string,
  flags: UserFlags,
): Promise<void> {
  const { mechanisms, isPartial, losses, execute } = await planUserDeletion(cluster, user, flags.mechanism)
  const deletes = await confirmLosses(terminal, flags, losses)
  if (deletes) await execute()
  const part = isPartial ? `the ${mechanisms[0]?.name} credential of ` : ''
  await printResult(terminal, flags.output, `${deletes ? 'Deleted' : 'Would delete'} ${part}user ${user}`, {
    user,
    dryRun: flags.dryRun,
    deleted: mechanisms.map(({ name }) => name),
  })
}

async function store(
  context: CliContext,
  user: string,
  plan: PasswordPlan,
  flags: UserFlags,
  verb: string,
): Promise<void> {
  const { terminal, world } = context
  const generated = flags.generatePassword
    ? world.random.bytes(GENERATED_PASSWORD_BYTES).toString('hex')
    : undefined
  await plan.execute(generated ?? (await readPassword(context, flags.passwordFile)))

  const mechanisms = plan.mechanisms.map(({ name }) => name)
  const summary = `${verb} user ${escapeControls(user)} (${mechanisms.join(', ')})\n`
  if (flags.output !== 'table')
    await terminal.write(`${jsonText({ user, mechanisms, password: generated })}\n`)
  else if (generated === undefined) await terminal.write(summary)
  else {
    // Only the password goes to standard output, so that a script can capture it.
    terminal.writeError(summary)
    await terminal.write(`${generated}\n`)
  }
}

async function readPassword({ terminal }: CliContext, file: string | undefined): Promise<string> {
  let password: string
  if (file !== undefined) password = await onlyLine(terminal.readFile(file), file)
  else if (terminal.readSecret === undefined)
    password = await onlyLine(terminal.readInput(), 'standard input')
  else {
    password = await terminal.readSecret('Password: ')
    if (password !== (await terminal.readSecret('Repeat the password: ')))
      throw new Error('the passwords differ')
  }
  if (password === '') throw new Error('the password is empty; supply one, or use --generate-password')
  return password
}

async function onlyLine(input: AsyncIterable<Buffer>, source: string): Promise<string> {
  let bytes = Buffer.alloc(0)
  for await (const piece of input) {
    bytes = Buffer.concat([bytes, piece])
    if (bytes.length > PASSWORD_BYTES_MAX)
      throw new Error(`${source} has more than ${PASSWORD_BYTES_MAX} bytes; expected a password`)
  }
  return passwordLine(bytes, source)
}

/** Drops the line break and the byte order mark that editors and shells add. */
export function passwordLine(bytes: Buffer, source: string): string {
  const line = decodeText(bytes).replace(/[\r\n]+$/, '')
  if (/[\r\n]/.test(line)) throw new Error(`${source} has several lines; expected only a password`)
  return line
}
