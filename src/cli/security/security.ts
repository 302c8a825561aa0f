/** `sluice security`: sets up a secure cluster and maintains its certificates. It needs no running node. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { limits } from '../../runtime/limits.ts'
import type { PrivateFiles } from '../../runtime/private-files.ts'
import type { CliContext } from '../context.ts'
import { outputOption } from '../grammar/flags.ts'
import { collector } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { type OutputFormat, printResult, printRows } from '../output.ts'
import { profilePath } from '../profile.ts'
import {
  type ClusterLayout,
  CONTROLLER_PORT_OFFSET,
  composeLayout,
  hostsLayout,
  INSTALLED_DIRECTORY,
  localLayout,
} from './cluster-layout.ts'
import { composeFile } from './compose-file.ts'
import type { SecurityDirectory } from './security-directory.ts'

/** Supplied by the entry point. */
export interface SecurityHost {
  readonly files: PrivateFiles
  /** A shell command that runs this program, in the form in which the user started it. */
  readonly shellCommand: (programArguments: readonly string[]) => string
  readonly quote: (word: string) => string
}

interface CommonFlags {
  readonly dir: string
  readonly days: number
  readonly output: OutputFormat
}

interface InitFlags extends CommonFlags {
  readonly nodes?: number
  readonly compose?: boolean
  readonly hosts?: readonly string[]
  readonly port: number
  readonly profile?: string
}

const COMPOSE_NODES_DEFAULT = 3
/** The lifetime of the authority. */
const DAYS_MAX = 3_650
export const CERTIFICATE_DAYS = 365

export function numberUpTo(max: number): (text: string) => number {
  return (text) => {
    const value = parseWholeNumber(text)
    if (value < 1 || value > max) throw new InvalidArgumentError(`expected a number from 1 to ${max}.`)
    return value
  }
}

export const collectHosts = collector<string[]>((text, before = []) => {
  const hosts = [...before, ...text.split(',').map((host) => host.trim())]
  if (new Set(hosts).size < hosts.length || hosts.some((host) => host.includes('*')))
    throw new InvalidArgumentError('expected a different host name or IP address for each node.')
  return hosts
})

function withCommonFlags(command: Command): Command {
  return command
    .option('--dir <dir>', 'directory of the authority and the generated files', 'sluice-security')
    .option('--days <n>', 'lifetime of the new certificates', numberUpTo(DAYS_MAX), CERTIFICATE_DAYS)
    .addOption(outputOption())
}

function layoutOf({ nodes, compose, hosts, port }: InitFlags, directory: string): ClusterLayout {
  if (compose) return composeLayout(nodes ?? COMPOSE_NODES_DEFAULT, port)
  if (hosts === undefined) return localLayout(directory, nodes ?? 1, port)
  if (nodes !== undefined && nodes !== hosts.length)
    throw new Error(`--nodes is ${nodes}, but --hosts lists ${hosts.length}; give one host for each node`)
  return hostsLayout(hosts, port)
}

function startHints(
  { dir, nodes = 1, compose, hosts }: InitFlags,
  { shellCommand, quote }: SecurityHost,
): string[] {
  if (compose)
    return [
      'Build the image in a checkout of Sluice, and start the cluster:',
      '  docker build --tag sluice .',
      `  docker compose --file ${quote(`${dir}/docker-compose.yml`)} up --detach`,
      'For the console and the other services, add --profile platform before "up".',
      'That starts a new, empty cluster in its own volumes. To secure one that has data, use "sluice init --project" instead.',
    ]
  if (hosts === undefined) {
    const count = nodes > 1 ? ['--nodes', String(nodes)] : []
    return [
      'Start it:',
      `  ${shellCommand(['start', ...count, '--config', `${dir}/node/server.properties`])}`,
    ]
  }
  return [
    `Copy each node's directory to ${INSTALLED_DIRECTORY} on its host, owned by the user that runs the node:`,
    ...hosts.map((host, index) => `  ${dir}/node-${index + 1} to ${host}`),
    'Start each node:',
    `  sluice start --config ${INSTALLED_DIRECTORY}/server.properties --data-dir /var/lib/sluice`,
  ]
}

function nextSteps(flags: InitFlags, directory: string, host: SecurityHost): string[] {
  const login =
    flags.profile === undefined
      ? `SLUICE_COMMAND_CONFIG=${host.quote(`${directory}/admin.properties`)}`
      : `SLUICE_PROFILE=${flags.profile}`
  return [
    `Wrote the files of a secure cluster to ${directory}. Keep ca.key and admin.properties private.`,
    ...startHints(flags, host),
    'Connect as the administrator:',
    `  export ${login}`,
    `  ${host.shellCommand(['cluster', 'info'])}`,
    `The node certificates expire in ${flags.days} days. Renew them without a restart:`,
    `  ${host.shellCommand(['security', 'renew', '--dir', flags.dir])}`,
  ]
}

export function addSecurityCommands(
  program: Command,
  { terminal, world }: CliContext,
  host: SecurityHost,
): void {
  const open = async (path: string): Promise<SecurityDirectory> => {
    const { SecurityDirectory } = await import('./security-directory.ts')
    return new SecurityDirectory({ ...world, files: host.files }, path)
  }
  const security = program.command('security').description('set up a secure cluster and its certificates')
  withCommonFlags(security.command('init'))
    .description('write a CA, node certificates, broker configs and the login of an admin user')
    .option(
      '--nodes <n>',
      'number of nodes (default: 1, or 3 with --compose)',
      numberUpTo(limits.localNodesMax),
    )
    .addOption(new Option('--compose', 'run the nodes with Docker Compose').conflicts('hosts'))
    .option(
      '--hosts <hosts>',
      'run one node on each of these hosts, separated by commas; repeatable',
      collectHosts,
    )
    .option(
      '--port <port>',
      'client port of the first node',
      numberUpTo(65_535 - CONTROLLER_PORT_OFFSET - limits.localNodesMax),
      9092,
    )
    .option('--profile <name>', "also save the admin's login as this profile")
    .action(async (flags: InitFlags) => {
      const directory = await open(flags.dir)
      const layout = layoutOf(flags, directory.path)
      await directory.create(layout, {
        validDays: flags.days,
        composeFile: flags.compose ? composeFile(layout.nodes, flags.port) : null,
        profileFile: flags.profile === undefined ? null : profilePath(terminal.environment, flags.profile),
      })
      await printResult(terminal, flags.output, nextSteps(flags, directory.path, host), {
        directory: directory.path,
      })
    })
  withCommonFlags(security.command('renew'))
    .description('replace the keys and certificates of the nodes')
    .action(async ({ dir, days, output }: CommonFlags) => {
      const rows = (await open(dir)).renew(days).map(({ file, certificate }) => ({
        file,
        serialNumber: certificate.serialNumber,
        expires: new Date(certificate.notAfterMs).toISOString(),
      }))
      await printRows(terminal, output, rows, ['file', 'serialNumber', 'expires'])
      terminal.writeError(
        'A running node or service loads its new file within seconds. Copy it to a node on another host.\n',
      )
    })
  withCommonFlags(security.command('issue'))
    .description('issue a client certificate')
    .argument('<name>', 'name of the client; its principal is User:CN=<name>')
    .action(async (name: string, { dir, days, output }: CommonFlags) => {
      const { principal, directory } = (await open(dir)).issueClient(name, days)
      await printResult(
        terminal,
        output,
        `Wrote the certificate and the client properties of ${principal} to ${directory}`,
        { principal, directory },
      )
    })
}
