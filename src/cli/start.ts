/** `sluice start`: translates its options into configs. The entry point supplies the function that starts the nodes. */

import { type Command, InvalidArgumentError } from 'commander'
import { limits } from '../runtime/limits.ts'
import { withConfigFlags } from './grammar/flags.ts'
import { collectJoined, collectText } from './grammar/repetition.ts'
import { collectServiceNames, type ServiceName } from './services/services.ts'

export interface StartOptions {
  /** Properties files, of which a later one overrides an earlier one. */
  readonly configFiles: readonly string[]
  /** The last entry for a config wins. */
  readonly overrides: readonly (readonly [string, string])[]
  /** With more than one, each node runs in a child process. */
  readonly nodes: number
  /** The brokers to run on this host. Null keeps the stored number, or one. */
  readonly brokers: number | 'auto' | null
  /** The services to run beside the nodes. */
  readonly services: readonly ServiceName[]
  /** Runs `sluice demo` after the services. */
  readonly hasDemo: boolean
}

interface Flags {
  readonly nodeId?: string
  readonly listen?: string[]
  readonly advertise?: string[]
  readonly sharedAddress?: string
  readonly dataDir?: string[]
  readonly config?: string[]
  readonly quorum?: string
  readonly nodes?: number
  readonly brokers?: number | 'auto'
  readonly with?: ServiceName[]
  readonly demo?: boolean
  readonly roles?: string
  readonly rack?: string
  readonly set?: Readonly<Record<string, string>>
}

/** `HOST:PORT` alone is the PLAINTEXT listener. A port alone stays on loopback, like the default listener. */
function toListeners(endpoints: readonly string[]): string {
  return endpoints
    .map((endpoint) => (/^\d+$/.test(endpoint) ? `127.0.0.1:${endpoint}` : endpoint))
    .map((endpoint) => (endpoint.includes('://') ? endpoint : `PLAINTEXT://${endpoint}`))
    .join(',')
}

function overridesOf(flags: Flags): [string, string][] {
  const overrides: [string, string][] = []
  if (flags.nodeId !== undefined) overrides.push(['node.id', flags.nodeId])
  if (flags.listen !== undefined) overrides.push(['listeners', toListeners(flags.listen)])
  if (flags.advertise !== undefined) overrides.push(['advertised.listeners', toListeners(flags.advertise)])
  if (flags.sharedAddress !== undefined) overrides.push(['shared.address', flags.sharedAddress])
  if (flags.dataDir !== undefined) overrides.push(['log.dirs', flags.dataDir.join(',')])
  if (flags.quorum !== undefined) overrides.push(['controller.quorum.voters', flags.quorum])
  if (flags.roles !== undefined)
    overrides.push(['process.roles', flags.roles === 'both' ? 'broker,controller' : flags.roles])
  if (flags.rack !== undefined) overrides.push(['broker.rack', flags.rack])
  for (const [name, value] of Object.entries(flags.set ?? {})) overrides.push([name.trim(), value.trim()])
  return overrides
}

function nodeCount(text: string): number {
  const nodes = Number(text)
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > limits.localNodesMax)
    throw new InvalidArgumentError(`expected a number from 1 to ${limits.localNodesMax}.`)
  return nodes
}

function brokerCount(text: string): number | 'auto' {
  if (text === 'auto') return text
  if (!/^[1-9]\d*$/.test(text) || Number(text) > limits.hostBrokersMax)
    throw new InvalidArgumentError(`expected auto, or a number from 1 to ${limits.hostBrokersMax}.`)
  return Number(text)
}

function startOptionsOf(files: readonly string[], flags: Flags): StartOptions {
  const { nodes = 1, brokers = null, config = files } = flags
  if (files.length > 0 && flags.config !== undefined)
    throw new Error(
      `two properties files are named, ${files[0]} and ${flags.config[0]}; to merge them in order, give each with --config`,
    )
  if (nodes > 1 && flags.rack !== undefined)
    throw new Error('--rack describes a single node and cannot be combined with --nodes')
  if (nodes > 1 && brokers !== null)
    throw new Error('--nodes imitates several hosts and cannot be combined with --brokers')
  const hasDemo = flags.demo === true
  const overrides = overridesOf(flags)
  // The brokers would only warn of an unknown config, and the console would run unmasked.
  if (overrides.some(([name]) => name.startsWith('mask.')))
    throw new Error(
      '--set configures the brokers; give the console its masks in variables such as CONSOLE_MASK_CARDS_FIELDS',
    )

  const services = flags.with ?? (hasDemo ? collectServiceNames('all', []) : [])
  return { configFiles: config, overrides, nodes, brokers, services, hasDemo }
}

export function addStartCommand(program: Command, start: (options: StartOptions) => Promise<void>): void {
  const command = program
    .command('start')
    .description('run a broker in the foreground')
    .argument('[file...]', 'same as --config')
    .option('--node-id <n>', 'id of this node (node.id)')
    .option(
      '--listen <endpoint>',
      '[NAME://]HOST:PORT or PORT to listen on, repeatable; port 0 picks a free one',
      collectText,
    )
    .option('--advertise <endpoint>', '[NAME://]HOST:PORT to advertise to clients, repeatable', collectText)
    .option(
      '--shared-address <address>',
      'HOST:PORT of a load balancer, whose clients are served on port 9095 (shared.address)',
    )
    .option('--data-dir <dir>', 'log directory (log.dirs), repeatable', collectText)
    .option(
      '--quorum <voters>',
      '1@HOST:PORT,2@HOST:PORT,…: the voters of the cluster, the same on every node; repeatable',
      collectJoined,
    )
    .option('--roles <roles>', 'broker, controller or both (process.roles)')
    .option('--rack <rack>', 'rack of this node (broker.rack)')
    .option(
      '--nodes <n>',
      'run a cluster of n nodes on this machine, on consecutive ports starting at --listen',
      nodeCount,
    )
    .option(
      '--brokers <n|auto>',
      'run n brokers on this host, to use more cores; a lower number drains the others (default: as before, or 1)',
      brokerCount,
    )
    .option(
      '--with <services>',
      'also run these services, separated by commas, or all; repeatable',
      collectServiceNames,
    )
    .option('--demo', 'also run the demo, and all services unless --with names some')
  withConfigFlags(command, "a properties file with Kafka's config names (default: $SLUICE_CONFIG)").action(
    (files: string[], flags: Flags) => start(startOptionsOf(files, flags)),
  )
}
