/** The nodes of `docker-compose.yml`, or of the file from `sluice security init --compose`, on ports of their own. */
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectionOptions } from '../../src/cli/profile.ts'
import { runProgram } from '../../src/cli/program.ts'
import { Cluster } from '../../src/client/internal.ts'
import { parseProperties } from '../../src/common/config/properties.ts'
import { readHostFile } from '../../src/runtime/node/files/host-files.ts'
import { nodeNetwork } from '../../src/runtime/node/network/network.ts'
import { nodeRandom } from '../../src/runtime/node/random.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { nodeTls } from '../../src/runtime/node/tls/tls.ts'
import { capturingTerminal } from '../cli/simulated-terminal.ts'
import { freePortWith } from '../cluster/support/free-port.ts'
import { ComposeProject, docker } from '../integration/docker/docker-cli.ts'
import { execute, tryExecute } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { type Configs, type Limits, NODES, Stage } from './stage.ts'

const WORLD = {
  clock: createNodeClock({ keepsAlive: true }),
  network: nodeNetwork,
  tls: nodeTls,
  random: nodeRandom,
  readFile: readHostFile,
}
/** The only departure from the files: by default, each case about retention would wait five minutes. */
const BASE_CONFIGS = { 'log.retention.check.interval.ms': '1000' }

interface NodeChanges {
  readonly configs?: Configs
  readonly limits?: Limits
  readonly dataPath?: string
}

const serviceOf = (id: number) => `sluice-${id}`

export class ComposeStage extends Stage {
  readonly kind: 'compose' | 'secured'
  readonly backupConfigs = {
    'object.store.url': 'file:///backups/bucket',
    'backup.enable': 'true',
    'backup.key.file': '/backups/key',
  }
  /** They run after each case. */
  readonly cleanUps: (() => Promise<unknown>)[] = []
  readonly #directory = mkdtempSync(join(tmpdir(), 'sluice-remedies-'))
  readonly #project = new ComposeProject(join(this.#directory, 'compose.json'))
  readonly #changes = new Map<number, NodeChanges>()
  /** By node, its configs as the shipped files have them. */
  readonly #shipped = new Map<number, Configs>()
  /** By node, the configs, limits and path with which it runs. */
  readonly #running = new Map<number, string>()
  readonly #due = new Set<number>()
  #restart: Promise<void> | null = null
  #model
  #variables = {}
  #connection

  constructor(kind: 'compose' | 'secured') {
    super()
    this.kind = kind
  }

  async open(image: string): Promise<void> {
    const port = await freePortWith([0, 1, 2])
    const isSecured = this.kind === 'secured'
    if (isSecured) await this.run(`sluice security init --compose --port ${port}`)
    this.#variables = isSecured
      ? { SLUICE_COMMAND_CONFIG: this.path('admin.properties') }
      : { SLUICE_BOOTSTRAP: NODES.map((id) => `localhost:${port + id - 1}`).join() }
    this.#connection = await connectionOptions({}, this.#variables, WORLD)

    const file = isSecured
      ? this.path('docker-compose.yml')
      : resolve(import.meta.dirname, '../../docker-compose.yml')
    const { services } = JSON.parse(await docker('compose', '--file', file, 'config', '--format', 'json'))
    this.#model = new Map()
    for (const id of NODES) {
      const own = port + id - 1
      const { build, networks, environment, ...service } = services[serviceOf(id)]
      const variables = JSON.parse(JSON.stringify(environment).replaceAll(`:${9091 + id}"`, `:${own}"`))
      this.#model.set(id, {
        ...service,
        image,
        pull_policy: 'never',
        environment: variables,
        ports: [`127.0.0.1:${own}:${own}`],
      })
      this.#shipped.set(id, { 'advertised.listeners': variables.SLUICE_ADVERTISED_LISTENERS })
      if (!isSecured) continue
      const entries = parseProperties(readFileSync(this.path(`node-${id}/server.properties`), 'utf8'))
      this.#shipped.set(id, Object.fromEntries(entries.map(({ key, value }) => [key, value])))
    }

    const backups = join(this.#directory, 'backups')
    mkdirSync(join(backups, 'bucket'), { recursive: true })
    chmodSync(join(backups, 'bucket'), 0o777)
    writeFileSync(join(backups, 'key'), nodeRandom.bytes(32).toString('base64'))
    await this.#recreate(NODES)
  }

  /** Undoes what a case has changed. */
  async reset(): Promise<void> {
    for (const cleanUp of this.cleanUps.splice(0).reverse()) await cleanUp()
    await this.sluice(['topic', 'delete', this.topic, '--execute'])
    this.#changes.clear()
    const changed = NODES.filter((id) => this.#running.get(id) !== this.#describe(id))
    if (changed.length > 0) await this.#recreate(changed)
  }

  async close(): Promise<void> {
    for (const cleanUp of this.cleanUps.splice(0).reverse()) await cleanUp()
    // The nodes' user owns the objects.
    if (this.#model) await this.exec(1, ['rm', '-rf', '/backups/bucket'], 'root')
    if (this.#model) await this.#project.remove()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  path(name: string): string {
    return join(this.#directory, 'sluice-security', name)
  }

  /** Returns standard output, whatever the exit code. */
  async exec(id: number, command: readonly string[], user = 'node'): Promise<string> {
    return (await tryExecute(['docker', 'exec', '--user', user, this.#containerOf(id), ...command])).stdout
  }

  get nowMs() {
    return Date.now()
  }

  /** In this process, because the cases poll. Only `security` needs a working directory of its own. */
  async sluice(words) {
    if (words[0] !== 'security') {
      const { terminal, result } = capturingTerminal(words, this.#variables)
      await runProgram({ terminal, world: WORLD })
      return result()
    }
    const { stdout, stderr, code } = await tryExecute(sluiceCommand(words), { cwd: this.#directory })
    return { output: stdout, errors: stderr, exitCode: code }
  }

  connect() {
    const cluster = new Cluster(WORLD, this.#connection)
    this.cleanUps.push(() => cluster.close())
    return cluster
  }

  settled(work) {
    return work
  }

  pass(ms) {
    return sleep(ms)
  }

  configure(ids, configs) {
    for (const id of ids) this.#change(id, { configs: { ...this.#changes.get(id)?.configs, ...configs } })
    return this.#recreate(ids)
  }

  limit(id, limits) {
    this.#change(id, { limits: { ...this.#changes.get(id)?.limits, ...limits } })
    return this.#recreate([id])
  }

  moveData(id, dataPath) {
    this.#change(id, { dataPath })
    return this.configure([id], { 'log.dirs': dataPath })
  }

  async kill(id) {
    await docker('kill', this.#containerOf(id))
  }

  async stop(id) {
    await docker('stop', this.#containerOf(id))
  }

  async start(id) {
    await docker('start', this.#containerOf(id))
    await this.#untilServing(id)
  }

  async setBucketDown(isDown) {
    chmodSync(join(this.#directory, 'backups/bucket'), isDown ? 0o700 : 0o777)
  }

  async corrupt(id) {
    const path = `/data/${this.topic}-0/${'0'.repeat(20)}.log`
    const script = `at=$(grep -abo record ${path} | tail -1); printf R | dd of=${path} bs=1 seek=\${at%:*} conv=notrunc`
    await execute(['docker', 'exec', this.#containerOf(id), 'bash', '-ec', script])
  }

  advertised(id, wrongFor) {
    const right = this.#shipped.get(id)['advertised.listeners']
    const replication = this.kind === 'secured' ? 'REPLICATION' : 'INSIDE'
    const wrong = wrongFor === 'clients' ? /(localhost):\d+/ : new RegExp(`(${replication}://[^:]+):\\d+`)
    return { 'advertised.listeners': wrongFor ? right.replace(wrong, '$1:1') : right }
  }

  #containerOf(id: number): string {
    return `${this.#project.name}-${serviceOf(id)}-1`
  }

  #change(id: number, changes: NodeChanges): void {
    this.#changes.set(id, { ...this.#changes.get(id), ...changes })
  }

  #configsOf(id: number): [string, string][] {
    const all = { ...this.#shipped.get(id), ...BASE_CONFIGS, ...this.#changes.get(id)?.configs }
    return Object.entries(all).filter(([, value]) => value !== null)
  }

  #describe(id: number): string {
    const { limits, dataPath } = this.#changes.get(id) ?? {}
    return JSON.stringify([this.#configsOf(id), limits, dataPath])
  }

  /** Configs go where the cluster's operator would put them: in `server.properties`, or in the Compose file. */
  #writeService(id: number) {
    const { limits = {}, dataPath = '/data' } = this.#changes.get(id) ?? {}
    const entries = this.#configsOf(id)
    const { environment, volumes, ...service } = structuredClone(this.#model.get(id))
    if (this.kind === 'secured')
      writeFileSync(
        this.path(`node-${id}/server.properties`),
        entries.map((entry) => `${entry.join('=')}\n`).join(''),
      )
    else
      for (const [name, value] of entries)
        environment[`SLUICE_${name.replaceAll('.', '_').toUpperCase()}`] = value

    volumes.find(({ target }) => target === '/data').target = dataPath
    return {
      ...service,
      environment,
      volumes: [...volumes, `${this.#directory}/backups:/backups`],
      ulimits: limits.descriptors && { nofile: limits.descriptors },
      mem_limit: limits.memoryMib && `${limits.memoryMib}m`,
      cpus: limits.cpus,
    }
  }

  /** Calls in the same turn share one restart. */
  #recreate(ids: readonly number[]): Promise<void> {
    for (const id of ids) this.#due.add(id)
    this.#restart ??= sleep(0).then(() => {
      const due = [...this.#due]
      this.#due.clear()
      this.#restart = null
      return this.#up(due)
    })
    return this.#restart
  }

  async #up(ids: readonly number[]): Promise<void> {
    for (const id of ids) this.#running.set(id, this.#describe(id))
    const services = Object.fromEntries(NODES.map((id) => [serviceOf(id), this.#writeService(id)]))
    const volumes = Object.fromEntries(NODES.map((id) => [serviceOf(id), {}]))
    writeFileSync(join(this.#directory, 'compose.json'), JSON.stringify({ services, volumes }))
    await this.#project.run(
      'up',
      '--detach',
      '--force-recreate',
      '--renew-anon-volumes',
      ...ids.map(serviceOf),
    )
    for (const id of ids) await this.#untilServing(id)
  }

  /** Runs the image's health check more often than Docker does. */
  #untilServing(id: number): Promise<unknown> {
    const container = this.#containerOf(id)
    return this.until(() => docker('exec', container, '/sluice/docker/healthcheck')).catch(async (cause) => {
      const { stdout, stderr } = await tryExecute(['docker', 'logs', '--tail', '5', container])
      throw new Error(`Node ${id} does not serve:\n${stdout}${stderr}`, { cause })
    })
  }
}
