/** The flags of `sluice sql` and `sluice sql test`. The entry point supplies both, because they need the SQL engine. */

import type { Command } from 'commander'
import type { ChallengeLogin } from '../../admin-tools/challenge-login.ts'
import type { TlsClientOptions } from '../../runtime/tls.ts'
import type { CliContext } from '../context.ts'
import { outputOption, withConnectionFlags } from '../grammar/flags.ts'
import { collector, collectPair } from '../grammar/repetition.ts'
import type { OutputFormat } from '../output.ts'
import type { ConnectionFlags } from '../profile.ts'
import { defaultServiceUrl, type LoginScope, serviceLogin } from '../service-login.ts'

type Input = { readonly sql: string } | { readonly file: string }
type Variables = Readonly<Record<string, string>>

interface Server {
  readonly url: string
  readonly authorization: string | undefined
  readonly login: ChallengeLogin | undefined
  readonly tls: TlsClientOptions | undefined
}

export interface SqlHost {
  shell(options: {
    server: Server
    inputs: readonly Input[]
    variables: Variables
    isJson: boolean
  }): Promise<void>
  test(options: {
    files: readonly string[]
    extensionDir: string | undefined
    variables: Variables
  }): Promise<void>
}

interface Flags extends ConnectionFlags {
  readonly server?: string | undefined
  readonly serverCa?: string | undefined
  readonly define?: Variables
  readonly output?: OutputFormat
  readonly extensionDir?: string
}

const SERVER_DEFAULT = 'http://127.0.0.1:8088'
const DEFINE = ['-d, --define <name=value>', 'define a variable, repeatable'] as const

export async function serverOf(
  context: CliContext,
  flags: Flags,
  scope: LoginScope = 'named',
): Promise<Server> {
  const { terminal, world } = context
  const { SLUICE_SQL, SLUICE_SQL_TOKEN: token } = terminal.environment
  const address =
    flags.server ?? (SLUICE_SQL || (await defaultServiceUrl(context, flags, 'sql', SERVER_DEFAULT, scope)))
  if (!/^https?:\/\//.test(address) || !URL.canParse(address))
    throw new Error(`--server: expected a URL such as ${SERVER_DEFAULT}`)
  const { origin, pathname, username, password, protocol } = new URL(address)
  const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64')
  const profile = await serviceLogin(context, flags, address, scope)
  const ca = flags.serverCa === undefined ? profile.ca : world.readFile?.(flags.serverCa)
  if (ca === null) throw new Error(`cannot read ${flags.serverCa}: no such file`)
  if (ca && protocol !== 'https:') throw new Error('--server-ca needs an https URL')
  return {
    url: origin + pathname,
    authorization: token ? `Bearer ${token}` : username ? `Basic ${login}` : undefined,
    login: profile.login,
    tls: ca ? { ca: ca.toString() } : undefined,
  }
}

/** Extends the command that already has `sluice sql start`. */
export function addSqlCommands(sql: Command, context: CliContext, host: SqlHost): void {
  // One list for both flags, so that they run in the order given.
  const inputs: Input[] = []
  withConnectionFlags(sql, context)
    .description('run streaming SQL in a shell, test it, or run a SQL server')
    .option(
      '--server <url>',
      `with USER:PASSWORD@ if needed (default: $SLUICE_SQL, the profile's, or ${SERVER_DEFAULT})`,
    )
    .option('--server-ca <file>', "PEM file with the authority of the server's certificate")
    .option(
      '-e, --execute <sql>',
      'run these statements and exit, repeatable',
      collector((text) => inputs.push({ sql: text })),
    )
    .option(
      '-f, --file <file>',
      'run a file, or - for standard input, and exit; repeatable',
      collector((file) => inputs.push({ file })),
    )
    .option(...DEFINE, collectPair)
    .addOption(outputOption('json and jsonl print one object per row or response'))
    .action(async (flags: Flags) =>
      host.shell({
        server: await serverOf(context, flags),
        inputs,
        variables: flags.define ?? {},
        isJson: flags.output !== 'table',
      }),
    )
  sql
    .command('test')
    .description('run the tests in SQL files, without a cluster')
    .argument('<files...>', 'files with --@test directives')
    .option('--extension-dir <directory>', 'modules with user-defined functions')
    .option(...DEFINE, collectPair)
    .action((files: string[], { extensionDir, define }: Flags) =>
      host.test({ files, extensionDir, variables: { ...sql.opts<Flags>().define, ...define } }),
    )
}
