/**
 * Runs nodes behind HAProxy, with the start command and the config of docs/operate/connecting.md.
 *
 *   npm run faults -- shared-address [--faults dead,kill,isolate,link,restart] [--rounds 1] [--seconds 15] [--secure]
 *                                    [--clients kafkajs,replacement,librdkafka,java,franz-go] [--file FILE]
 *
 * In each round, each fault hits each node in turn, for `--seconds`. Every acknowledged record must be stored once, copied once
 * in a transaction, and read. `--secure` runs five nodes with the files of `sluice init`, and gives each client its own login.
 * With `--file`, a kafkajs application with default options also sends that file again and again, and its group must read every line.
 */
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { execute, type Launched, launch } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { until } from '../../support/wait.ts'
import { DefaultGroup } from '../support/default-group.ts'
import { NodeNetworks } from '../support/node-networks.ts'
import { awaitFlowing, drain, Pipeline, pipelineCommands } from '../support/pipeline.ts'
import { conclude, numberArgument, pause, textArgument } from '../support/script.ts'

const ROOT = join(import.meta.dirname, '../../..')
const IS_SECURE = process.argv.includes('--secure')
const NODES = IS_SECURE ? [1, 2, 3, 4, 5] : [1, 2, 3]
const FAULT_MS = numberArgument('seconds', 15) * 1_000
const WAIT_MS = 90_000
const PASSWORD = 'pipeline-password'
const LINES_PER_SEND = 20

const commands = pipelineCommands()
const networks = new NodeNetworks(NODES.length)
const directory = mkdtempSync(join(tmpdir(), 'sluice-shared-'))
const deployment = join(directory, 'deployment')
const balancerHost = networks.hostOf(254)
const address = `${balancerHost}:9092`
const page = readFileSync(join(ROOT, 'docs/operate/connecting.md'), 'utf8')
const nodes = new Map<number, Launched>()
const pipelines: Pipeline[] = []
let isOver = false

/** The page's first block in a language, with this network's addresses. */
function example(language: string): string {
  const block = page.split(`\`\`\`${language}\n`)[1].split('```')[0]
  return block
    .replaceAll(/10\.0\.0\.(\d)/g, (_, node) => networks.hostOf(Number(node)))
    .replaceAll('kafka.example.com', balancerHost)
}

/** Returns the path of HAProxy's config. */
async function writeConfigs(): Promise<string> {
  if (!IS_SECURE) {
    writeFileSync(join(directory, 'haproxy.cfg'), example('text'))
    return join(directory, 'haproxy.cfg')
  }
  const hosts = NODES.map((node) => networks.hostOf(node))
  await execute(
    sluiceCommand(`init ${deployment} --hosts ${hosts} --address ${address} --backup file:///srv/backups`),
  )
  for (const node of NODES) {
    const own = join(deployment, `node-${node}`)
    const text = readFileSync(join(own, 'server.properties'), 'utf8')
    writeFileSync(
      join(own, 'server.properties'),
      text.replaceAll('/etc/sluice', own).replaceAll('/srv', directory),
    )
  }
  mkdirSync(join(directory, 'backups'))
  return join(deployment, 'haproxy.cfg')
}

function startNode(node: number): void {
  const cwd = join(directory, String(node))
  const [, ...words] = IS_SECURE
    ? [
        'sluice',
        'start',
        '--config',
        join(deployment, `node-${node}/server.properties`),
        '--data-dir',
        join(cwd, 'data'),
      ]
    : example('sh')
        .replace('--node-id 1', `--node-id ${node}`)
        .replaceAll(/(--listen \S*?)[\d.]+:(\d+)/g, `$1${networks.hostOf(node)}:$2`)
        .split(/[\s\\]+/)
        .filter(Boolean)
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

function administer(words: string): Promise<string> {
  const login = IS_SECURE ? ` --command-config ${join(deployment, 'admin.properties')}` : ''
  return execute(sluiceCommand(words + login, address))
}

async function startPipeline(name: string, command: readonly string[]): Promise<Pipeline> {
  for (const topic of [`${name}-in`, `${name}-out`]) await administer(`topic create ${topic} --partitions 6`)
  if (!IS_SECURE) return new Pipeline(name, command, address)

  writeFileSync(join(directory, 'password'), PASSWORD)
  await administer(`user create ${name} --password-file ${join(directory, 'password')}`)
  const resources = `--topic ${name}- --group ${name}- --transactional-id ${name}- --prefix`
  await administer(`acl add ${name} --producer --consumer ${resources}`)
  return new Pipeline(name, command, address, { CA_FILE: join(deployment, 'ca.pem'), PASSWORD })
}

/** Sends until the faults are over, and then to the end of the file. Returns the violations. */
async function sendFile(path: string): Promise<string[]> {
  const lines = readFileSync(path, 'utf8').split('\n')
  const config = { brokers: [address], logLevel: kafkajs.logLevel.NOTHING }
  const producer = new kafkajs.Kafka(config).producer()
  const group = new DefaultGroup()
  await administer('topic create lines --partitions 6')
  await producer.connect()
  await group.addMember('lines', config, { topics: ['lines'], fromBeginning: true })

  const sent: string[] = []
  while (!isOver)
    for (let start = 0; start < lines.length; start += LINES_PER_SEND, await pause(100)) {
      const values = lines
        .slice(start, start + LINES_PER_SEND)
        .map((line, index) => `${sent.length + index} ${line}`)
      await producer.send({ topic: 'lines', messages: values.map((value) => ({ value })) })
      sent.push(...values)
    }
  await until('Every line is read', WAIT_MS, () => sent.every((value) => group.received.has(value)))
  console.log(
    `${sent.length} lines were sent and read, in ${group.deliveries} deliveries. Crashes:`,
    group.crashes,
  )
  return []
}

async function inject(fault: string, node: number): Promise<void> {
  for (const pipeline of pipelines) pipeline.phase = fault
  console.log(`${new Date().toISOString()} ${fault}: node ${node}`)
  const others = NODES.filter((other) => other !== node)
  if (fault === 'dead' || fault === 'isolate') networks.cut(node, others, ['in', 'out'])
  if (fault === 'link') networks.cut(node, [(node % NODES.length) + 1], ['in', 'out'])
  if (fault === 'dead') networks.cutClients(node, ['in', 'out'])
  const endsProcess = fault !== 'isolate' && fault !== 'link'
  if (endsProcess) await nodes.get(node)?.kill(fault === 'restart' ? 'SIGTERM' : 'SIGKILL')
  if (fault !== 'restart') await pause(FAULT_MS)

  networks.heal()
  if (endsProcess) startNode(node)
  await awaitReady()
}

const balancer = launch(['haproxy', '-db', '-f', await writeConfigs()])
const violations: string[] = []
try {
  for (const node of NODES) startNode(node)
  await awaitReady()
  const file = textArgument('file')
  const sending = file === null ? [] : sendFile(file).catch((error) => [`The file: ${error}`])
  for (const [name, command] of commands) pipelines.push(await startPipeline(name, command))
  await awaitFlowing(pipelines)

  for (let round = numberArgument('rounds', 1); round > 0; round--)
    for (const fault of (textArgument('faults') ?? 'dead,kill,isolate,link,restart').split(','))
      for (const node of NODES) await inject(fault, node)

  isOver = true
  await drain(pipelines)
  violations.push(...(await sending))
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
