/**
 * A directory from `sluice init` or `sluice security init`, of any release.
 *
 * It has no state of its own: its nodes are the directories `node-N`, and their configs say the rest.
 */

import { formatAddress } from '../../common/address.ts'
import { messageOf } from '../../common/errors.ts'
import { decodeText } from '../../common/text-file.ts'
import type { PrivateFiles } from '../../runtime/private-files.ts'
import { PLAIN_HOST } from '../cluster/restart/plan.ts'
import { type ConnectionFlags, propertiesOf, SERVICE_HOSTS_KEY } from '../profile.ts'
import { type Address, containerPorts, LOOPBACK } from '../security/cluster-layout.ts'
import { SERVICES_DIRECTORY } from '../security/compose-file.ts'
import { CERTIFICATE_DAYS } from '../security/security.ts'
import { OWNER_ONLY, SecurityDirectory, type SecurityWorld } from '../security/security-directory.ts'
import { type Configs, serviceHostsOf, withProperties } from '../security/templates.ts'
import { BALANCER_FILE, withServers } from './balancer.ts'
import { installFiles } from './systemd.ts'

export const VOTERS = 'controller.quorum.voters'

export interface DeployedNode {
  readonly id: number
  readonly directory: string
  readonly configs: Configs
  /** At which the other nodes reach it. On Compose, it is also the name of its service. */
  readonly host: string
  /** Of the listener CLIENT. */
  readonly address: Address
}

export interface NewNode {
  readonly id: number
  readonly host?: string | undefined
  readonly rack?: string | undefined
}

function advertised(configs: Configs, listener: string): Address | null {
  const pattern = new RegExp(`(?:^|,)\\s*${listener}://\\[?([^,\\]]+)\\]?:(\\d+)`)
  const [, host, port] = pattern.exec(configs['advertised.listeners'] ?? '') ?? []
  return host === undefined ? null : { host, port: Number(port) }
}

function listeningPort({ listeners = '' }: Configs, listener: string): number | null {
  const [, port] = new RegExp(`(?:^|,)\\s*${listener}://[^,]*:(\\d+)`).exec(listeners) ?? []
  return port === undefined ? null : Number(port)
}

/** The address of the balancer, if the node is behind one. */
function sharedAddressOf({ configs }: DeployedNode): Address | null {
  return configs['shared.listener.name'] === 'SHARED' ? advertised(configs, 'SHARED') : null
}

export class Deployment {
  readonly path: string
  readonly files: PrivateFiles
  readonly isCompose: boolean
  readonly adminFile: string
  readonly servicesFile: string
  readonly #world: SecurityWorld

  constructor(world: SecurityWorld, dir: string) {
    this.#world = world
    this.files = world.files
    this.path = world.files.absolutePath(dir)
    this.adminFile = `${this.path}/admin.properties`
    this.servicesFile = `${this.path}/${SERVICES_DIRECTORY}/client.properties`
    if (!this.has(`${this.path}/ca.pem`) || this.serverFiles().length === 0)
      throw new Error(
        `${this.path} is not a directory from "sluice init" or "sluice security init"; name one with --dir`,
      )
    this.isCompose = this.has(`${this.path}/docker-compose.yml`)
  }

  /** Overrides the variables that select a cluster. */
  get login(): ConnectionFlags {
    return { commandConfig: [this.adminFile] }
  }

  /** Exists from a recovery until its groups are rewound, so that `deploy start` can finish an interrupted one. */
  get recoveryMarker(): string {
    return `${this.path}/recovery-in-progress`
  }

  has(path: string): boolean {
    return this.files.read(path) !== null
  }

  readText(path: string): string {
    const bytes = this.files.read(path)
    if (bytes === null) throw new Error(`${path} does not exist`)
    try {
      return decodeText(bytes)
    } catch (error) {
      throw new Error(`${path}: ${messageOf(error)}`)
    }
  }

  readConfigs(path: string): Configs {
    return Object.fromEntries(propertiesOf(Buffer.from(this.readText(path))))
  }

  editConfigs(path: string, changes: Readonly<Record<string, string | null>>): void {
    this.files.replace(path, withProperties(this.readText(path), changes))
  }

  /** Includes the one file of a cluster that `sluice start --nodes` runs. */
  serverFiles(): string[] {
    const names = (this.files.list(this.path) ?? []).filter((name) => /^node(-\d+)?$/.test(name))
    return names.sort().map((name) => `${this.path}/${name}/server.properties`)
  }

  /** By id. Empty for a cluster that `sluice start --nodes` runs. */
  nodes(): DeployedNode[] {
    const nodes = this.serverFiles().flatMap((file) => {
      const [, directory, id] = /^(.*\/node-(\d+))\/[^/]+$/s.exec(file) ?? []
      if (directory === undefined) return []
      const configs = this.readConfigs(file)
      const address = advertised(configs, 'CLIENT')
      const inside = advertised(configs, 'REPLICATION')
      if (address === null || inside === null)
        throw new Error(`${file} must have CLIENT and REPLICATION in advertised.listeners`)
      return [{ id: Number(id), directory, configs, host: inside.host, address }]
    })
    return nodes.sort((a, b) => a.id - b.id)
  }

  node(id: number): DeployedNode {
    const nodes = this.nodes()
    const node = nodes.find((one) => one.id === id)
    if (node === undefined)
      throw new Error(`${this.path} has no node ${id}, only ${nodes.map((one) => one.id).join(', ')}`)
    return node
  }

  voterIds(): number[] {
    const voters = this.nodes()[0]?.configs[VOTERS] ?? ''
    return voters.split(',').map((entry) => Number.parseInt(entry, 10))
  }

  /** For clients on the operator's machine. */
  bootstrap(nodes: readonly DeployedNode[] = this.nodes()): string {
    return nodes.map(({ address }) => formatAddress(address)).join()
  }

  /** For applications. Null if they connect to each broker. */
  sharedAddress(): string | null {
    const [address] = this.nodes().flatMap((node) => sharedAddressOf(node) ?? [])
    return address === undefined ? null : formatAddress(address)
  }

  /** What the operator must do after a change of the nodes. */
  balancerSteps(): string[] {
    const address = this.sharedAddress()
    if (address === null) return []
    const file = `${this.path}/${BALANCER_FILE}`
    const how = this.has(file) ? `: copy ${file} to it, and reload HAProxy` : ''
    return [`The load balancer at ${address} needs the new list of nodes${how}.`]
  }

  /** For clients in the other containers of a Compose project. */
  insideBootstrap(nodes: readonly DeployedNode[] = this.nodes()): string {
    return nodes.map(({ host }) => `${host}:${containerPorts.clients}`).join()
  }

  controllerAddress({ host, configs }: DeployedNode): Address {
    return { host, port: listeningPort(configs, 'CONTROLLER') ?? containerPorts.controller }
  }

  /** Throws unless the node can be written, or has been. Returns its host. */
  checkNewNode({ id, host, rack }: NewNode): string {
    if (this.isCompose && host !== undefined)
      throw new Error('on Compose, all nodes run on this machine; leave --host out')
    if (!this.isCompose && host === undefined) throw new Error(`say where node ${id} runs, with --host`)
    const name = host?.replace(/^\[(.*)\]$/, '$1') ?? `sluice-${id}`
    if (!PLAIN_HOST.test(name))
      throw new Error(`${JSON.stringify(name)} is neither a host name nor an IP address`)
    if (this.files.list(this.#retiredPath(id)) !== null)
      throw new Error(`node ${id} has been removed; choose a new id`)

    const nodes = this.nodes()
    const clash = nodes.find((node) => (node.id === id) !== (node.host === name))
    if (clash !== undefined)
      throw new Error(
        `node ${clash.id} already runs on ${clash.host}; a new node needs a new id and a new host`,
      )
    if (rack === undefined && nodes.every((node) => node.id !== id && node.configs['broker.rack']))
      throw new Error(`the other nodes have a broker.rack; name that of node ${id} with --rack`)
    return name
  }

  /** Writes the directory of a broker as a copy of `template`'s, unless it exists. */
  writeNode(wanted: NewNode, template: DeployedNode): DeployedNode {
    const { files } = this
    const { id, rack } = wanted
    const host = this.checkNewNode(wanted)
    const directory = `${this.path}/node-${id}`
    if (files.list(directory) !== null) return this.node(id)

    // All nodes have the name of the Compose project's machine, or that of the balancer.
    const common = this.isCompose ? template.address : sharedAddressOf(template)
    const keyStore = new SecurityDirectory(this.#world, this.path).issueNode(
      [...new Set([host, common?.host ?? host, ...LOOPBACK])],
      CERTIFICATE_DAYS,
    )
    const changes = {
      'node.id': String(id),
      ...this.#listenersOf(id, host, template),
      'broker.rack': rack ?? null,
      'broker.host.id': null,
      'process.roles': null,
    }

    // The directory appears complete or not at all.
    const draft = `${directory}.draft`
    files.remove(draft)
    files.copy(template.directory, draft)
    files.replace(`${draft}/node.pem`, keyStore)
    this.editConfigs(`${draft}/server.properties`, changes)
    files.rename(draft, directory)
    return this.node(id)
  }

  /** Earlier releases wrote no such files. */
  addInstallFiles({ directory, configs }: DeployedNode): void {
    for (const [name, content] of Object.entries(installFiles(configs)))
      if (!this.has(`${directory}/${name}`))
        this.files.create(`${directory}/${name}`, content, OWNER_ONLY.file)
  }

  /** Lists these nodes in the logins of the administrator and the services, and in the balancer's config. */
  writeBootstrap(nodes: readonly DeployedNode[]): void {
    const bootstrap = this.bootstrap(nodes)
    const before = this.readConfigs(this.adminFile)
    const hasOwnHosts = before[SERVICE_HOSTS_KEY] !== serviceHostsOf(before['bootstrap.servers'] ?? '')
    this.editConfigs(this.adminFile, {
      'bootstrap.servers': bootstrap,
      ...(!hasOwnHosts && { [SERVICE_HOSTS_KEY]: serviceHostsOf(bootstrap) }),
    })
    if (this.has(this.servicesFile))
      this.editConfigs(this.servicesFile, { 'bootstrap.servers': this.insideBootstrap(nodes) })

    const balancerFile = `${this.path}/${BALANCER_FILE}`
    const servers = nodes.flatMap(({ id, host, configs }) => {
      const port = listeningPort(configs, 'SHARED')
      return port === null ? [] : [{ id, host, port }]
    })
    if (this.has(balancerFile))
      this.files.replace(balancerFile, withServers(this.readText(balancerFile), servers))
  }

  /** Keeps the files under another name, which also keeps the id from being used again. */
  retire({ id, directory }: DeployedNode): void {
    this.files.rename(directory, this.#retiredPath(id))
  }

  #retiredPath(id: number): string {
    return `${this.path}/removed-node-${id}`
  }

  #listenersOf(id: number, host: string, template: DeployedNode): Configs {
    // The containers of Compose share the host's ports.
    const port = template.address.port + (this.isCompose ? id - template.id : 0)
    if (port < 1 || port > 65_535)
      throw new Error(`node ${id} would get the port ${port}; choose the next free id`)
    const prefixOf = (name: string): string => `://${formatAddress({ host: name, port: 0 }).slice(0, -1)}`
    const moved = (list = ''): string =>
      list
        .replaceAll(prefixOf(template.host), prefixOf(host))
        .replace(/(\bCLIENT:\/\/[^,]*:)\d+/, `$1${port}`)

    // A broker needs this listener to become a voter.
    const listeners = moved(template.configs.listeners)
    const controller = listeners.includes('CONTROLLER://')
      ? ''
      : `,CONTROLLER://0.0.0.0:${containerPorts.controller}`
    // The shared address stays, even if its balancer runs on the template's host.
    const entries = (template.configs['advertised.listeners'] ?? '').split(',')
    return {
      listeners: listeners + controller,
      'advertised.listeners': entries
        .map((entry) => (/^\s*SHARED:/.test(entry) ? entry : moved(entry)))
        .join(),
    }
  }
}
