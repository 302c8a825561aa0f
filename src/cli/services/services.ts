/** `sluice SERVICE start`: the flags that all services share. The entry point supplies the function that starts one. */

import { type Command, InvalidArgumentError } from 'commander'
import type { ClusterOptions } from '../../client/internal.ts'
import type { CliContext } from '../context.ts'
import { readConnection } from '../context.ts'
import { withConfigFlags, withConnectionFlags } from '../grammar/flags.ts'
import { collector } from '../grammar/repetition.ts'
import { warn } from '../output.ts'
import { type ConnectionFlags, propertiesFileOf } from '../profile.ts'

/** In the order in which `--with` starts them. */
const SERVICES = {
  registry: { title: 'the Schema Registry', port: 8081, usesRegistry: false },
  rest: { title: 'the REST Proxy', port: 8082, usesRegistry: true },
  connect: { title: 'a Connect worker', port: 8083, usesRegistry: true },
  sql: { title: 'a SQL server', port: 8088, usesRegistry: true },
  console: { title: 'the web console', port: 8080, usesRegistry: true },
} as const

export type ServiceName = keyof typeof SERVICES

const NAMES = Object.keys(SERVICES) as ServiceName[]

export interface ServiceOptions {
  readonly configFiles: readonly string[]
  readonly overrides: readonly (readonly [string, string])[]
  /** The configs that `--registry`, `--connect` and `--sql` have set. */
  readonly serviceUrls: readonly (readonly [config: string, url: string])[]
  readonly usesKafkaLogins: boolean
  /** Where `connection` comes from. */
  readonly commandConfigFiles: readonly string[]
  /** Set if the flag was given, which overrides the configs. */
  readonly bootstrap: string | undefined
  /** What the other commands would connect with. The configs override it. */
  readonly connection: Pick<ClusterOptions, 'bootstrap' | 'ssl' | 'sasl'>
}

export type StartService = (name: ServiceName, options: ServiceOptions) => Promise<void>

interface Flags extends ConnectionFlags {
  readonly listen?: string
  readonly registry?: string
  readonly connect?: string
  readonly sql?: string
  readonly kafkaLogins?: boolean
  readonly config?: readonly string[]
  readonly set?: Readonly<Record<string, string>>
}

/** Parses the value of `sluice start --with`. */
export const collectServiceNames = collector<ServiceName[]>((text, before = []) => {
  const wanted = [...before, ...text.split(',').map((name) => name.trim())]
  if (wanted.some((name) => name !== 'all' && !Object.hasOwn(SERVICES, name)))
    throw new InvalidArgumentError(`expected all, or some of ${NAMES.join(',')}.`)
  return NAMES.filter((name) => wanted.includes(name) || wanted.includes('all'))
})

export function defaultPortOf(name: ServiceName): number {
  return SERVICES[name].port
}

const connectConfigOf = (name: ServiceName): string => (name === 'sql' ? 'ksql.connect.url' : 'connect.url')

async function loadOptions(
  context: CliContext,
  name: ServiceName,
  flags: Flags,
  files: readonly string[],
): Promise<ServiceOptions> {
  const { terminal } = context
  const overrides = Object.entries(flags.set ?? {})
  if (files.length > 0) overrides.push(['connector.files', files.join()])
  if (flags.listen !== undefined) overrides.push(['listeners', flags.listen])

  const serviceUrls: [string, string][] = []
  if (flags.registry !== undefined) serviceUrls.push(['schema.registry.url', flags.registry])
  if (flags.connect !== undefined) serviceUrls.push([connectConfigOf(name), flags.connect])
  if (flags.sql !== undefined) serviceUrls.push(['sql.url', flags.sql])

  const connection = await readConnection(context, flags, ({ message }) =>
    warn(terminal, `${message}. An address in the service's own configs takes precedence.`),
  )
  return {
    configFiles: flags.config ?? [],
    overrides: [...overrides, ...serviceUrls],
    serviceUrls,
    usesKafkaLogins: flags.kafkaLogins === true,
    commandConfigFiles: propertiesFileOf(flags, terminal.environment)?.paths ?? [],
    bootstrap: flags.bootstrap,
    connection,
  }
}

/** Returns the parent of `start`. */
export function addServiceCommand(
  program: Command,
  context: CliContext,
  name: ServiceName,
  start: StartService,
): Command {
  const { title, port, usesRegistry } = SERVICES[name]
  const parent = program.command(name).description(`run ${title}`)
  const command = parent.command('start').description(`run ${title} in the foreground`)
  withConnectionFlags(withConfigFlags(command, 'a properties file'), context)
    .option(
      '--listen <host:port>',
      `address to listen on; port 0 picks a free one (default: 127.0.0.1:${port})`,
    )
    .option(
      '--kafka-logins',
      'on a secured cluster, log callers in to Kafka, and log in to the other services',
    )
    .action(async () => start(name, await loadOptions(context, name, command.opts(), command.args)))
  if (name === 'connect')
    command.argument(
      '[connectors...]',
      'connector files to run standalone, with offset.storage.file.filename set',
    )
  if (name === 'console' || name === 'sql')
    command.option('--connect <url>', `a Connect worker (${connectConfigOf(name)})`)
  if (name === 'console') command.option('--sql <url>', 'a SQL server (sql.url)')
  if (usesRegistry) command.option('--registry <url>', 'the Schema Registry (schema.registry.url)')
  return parent
}
