/**
 * Runs three nodes behind HAProxy, with the start command and the config of docs/operate/connecting.md.
 *
 *   npm run faults -- shared-address [--faults dead,kill,restart] [--seconds 15] [--clients NAME=COMMAND,...]
 *
 * Each fault hits each node in turn, for `--seconds`. Every acknowledged record must be stored once, copied once in a
 * transaction, and read. Further clients behave like support/pipeline-client.ts.
 */
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execute, type Launched, launch } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { until } from '../../support/wait.ts'
import { NodeNetworks } from '../support/node-networks.ts'
import { conclude, numberArgument, pause, textArgument } from '../support/script.ts'

const ROOT = join(import.meta.dirname, '../../..')
const NODES = [1, 2, 3]
const FAULT_MS = numberArgument('seconds', 15) * 1_000
const WAIT_MS = 90_000

const networks = new NodeNetworks(NODES.length)
const directory = mkdtempSync(join(tmpdir(), 'sluice-shared-'))
const balancerHost = networks.hostOf(254)
const address = `${balancerHost}:9092`
const page = readFileSync(join(ROOT, 'docs/operate/connecting.md'), 'utf8')
const nodes = new Map<number, Launched>()
let phase = 'start'

/** The page's first block in a language, with this network's addresses. */
function example(language: string): string {
  const block = page.split(`\`\`\`${language}\n`)[1].split('```')[0]
  return block
    .replaceAll(/10\.0\.0\.(\d)/g, (_, node) => networks.hostOf(Number(node)))
    .replaceAll('kafka.example.com', balancerHost)
}

function startNode(node: number): void {
  const [, ...words] = example('sh')
    .replace('--node-id 1', `--node-id ${node}`)
    .replaceAll(/(--listen \S*?)[\d.]+:(\d+)/g, `$1${networks.hostOf(node)}:$2`)
    .split(/[\s\\]+/)
    .filter(Boolean)
  const cwd = join(directory, String(node))
  mkdirSync(cwd, { recursive: true })
  const log = openSync(join(cwd, 'log'), 'a')
  const command = [...networks.launcherOf(node), ...sluiceCommand(words)]
  nodes.set(node, launch(command, { cwd, stdio: ['ignore', log, log] }))
  closeSync(log)
}

async function awaitReady(): Promise<void> {
  for (const node of NODES)
    await until(`Node ${node} is ready`, WAIT_MS, () =>
      fetch(`http://${networks.hostOf(node)}:9644/readyz`).then(
        ({ ok }) => ok,
        () => false,
      ),
    )
  // HAProxy needs two checks, and the replicas must rejoin the ISR.
  await pause(5_000)
}

/** Counts what one client program reports. */
class Pipeline {
  readonly name: string
  readonly process: Launched
  readonly #acked = new Set<string>()
  /** By topic and value: the positions at which the group has read it. */
  readonly #positions = new Map<string, Set<string>>()
  readonly #lastMs = new Map<string, number>()
  /** By phase and step. */
  readonly #gapsMs: Record<string, Record<string, number>> = {}
  #redeliveries = 0

  constructor(name: string, command: readonly string[]) {
    this.name = name
    this.process = launch([...command, address, name])
    this.process.lines().on('line', (line) => this.#onLine(line))
  }

  get isFlowing(): boolean {
    return this.#lastMs.size === 3
  }

  get unread(): string[] {
    return [...this.#acked]
      .flatMap((value) => [`${this.name}-in ${value}`, `${this.name}-out ${value}`])
      .filter((key) => !this.#positions.has(key))
  }

  /** Prints the figures, and returns the violations. */
  report(): string[] {
    console.log(`${this.name}: ${this.#acked.size} acknowledged, ${this.#redeliveries} delivered again`)
    console.log('Longest gaps in ms:', this.#gapsMs)
    const repeated = [...this.#positions]
      .filter(([, at]) => at.size > 1)
      .map(([key, at]) => `${key} at ${[...at].join(' and ')}`)
    return Object.entries({ unread: this.unread, 'stored twice': repeated })
      .filter(([, keys]) => keys.length > 0)
      .map(([what, keys]) => `${keys.length} records are ${what}, such as ${keys.slice(0, 4).join(', ')}`)
  }

  #onLine(line: string): void {
    const [kind, subject, position, value] = line.split(' ')
    if (kind === 'acked') {
      this.#acked.add(subject)
      this.#onProgress('send')
    } else if (kind === 'read') {
      const positions = this.#positions.get(`${subject} ${value}`) ?? new Set()
      if (positions.has(position)) this.#redeliveries++
      this.#positions.set(`${subject} ${value}`, positions.add(position))
      this.#onProgress(subject.endsWith('-in') ? 'read' : 'copy')
    } else console.log(`  ${this.name}: ${line}`)
  }

  #onProgress(step: string): void {
    const nowMs = performance.now()
    this.#gapsMs[phase] ??= {}
    const gaps = this.#gapsMs[phase]
    gaps[step] = Math.max(gaps[step] ?? 0, Math.round(nowMs - (this.#lastMs.get(step) ?? nowMs)))
    this.#lastMs.set(step, nowMs)
  }
}

async function inject(fault: string, node: number): Promise<void> {
  phase = fault
  console.log(`${fault}: node ${node}`)
  if (fault === 'dead') {
    networks.cut(
      node,
      NODES.filter((other) => other !== node),
      ['in', 'out'],
    )
    networks.cutClients(node, ['in', 'out'])
  }
  await nodes.get(node)?.kill(fault === 'restart' ? 'SIGTERM' : 'SIGKILL')
  if (fault !== 'restart') await pause(FAULT_MS)

  networks.heal()
  startNode(node)
  await awaitReady()
}

const commands = new Map([
  ['kafkajs', [process.execPath, join(import.meta.dirname, '../support/pipeline-client.ts')]],
])
for (const entry of textArgument('clients')?.split(',') ?? []) {
  const [name, ...command] = entry.split('=')
  commands.set(name, command.join('=').split(' '))
}

writeFileSync(join(directory, 'haproxy.cfg'), example('text'))
const balancer = launch(['haproxy', '-db', '-f', join(directory, 'haproxy.cfg')])
const pipelines: Pipeline[] = []
const violations: string[] = []
try {
  for (const node of NODES) startNode(node)
  await awaitReady()
  for (const [name, command] of commands) {
    for (const topic of [`${name}-in`, `${name}-out`])
      await execute(sluiceCommand(`topic create ${topic} --partitions 6`, address))
    pipelines.push(new Pipeline(name, command))
  }
  await until('Every client runs', WAIT_MS, () => pipelines.every(({ isFlowing }) => isFlowing))

  for (const fault of (textArgument('faults') ?? 'dead,kill,restart').split(','))
    for (const node of NODES) await inject(fault, node)

  for (const pipeline of pipelines) pipeline.process.child.stdin?.end()
  await pause(2_000)
  await until('Every record is read', WAIT_MS, () => pipelines.every(({ unread }) => unread.length === 0))
} catch (error) {
  violations.push(String(error))
  for (const { process } of pipelines) console.log(process.stderr().slice(-2_000))
} finally {
  violations.push(...pipelines.flatMap((pipeline) => pipeline.report()))
  const processes = [balancer, ...nodes.values(), ...pipelines.map(({ process }) => process)]
  await Promise.all(processes.map((one) => one.kill('SIGKILL')))
  networks.remove()
}
if (violations.length === 0) rmSync(directory, { recursive: true })
else console.log(`The nodes' data and logs are in ${directory}`)
conclude(violations, 'every acknowledged record was stored, copied and read once')
