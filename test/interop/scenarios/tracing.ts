/**
 * Sends one record from kafkajs, under OpenTelemetry's instrumentation, through a Streams application to `client.process`, and
 * checks the trace that a collector has received. `npm run interop -- tracing` installs both in a temporary directory. It needs Python.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, globSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { type Command, executeSync, type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'

const COLLECTOR = 'rotel==0.0.1a15'
const PACKAGES = {
  '@opentelemetry/api': '1.9.1',
  '@opentelemetry/exporter-trace-otlp-http': '0.223.3',
  '@opentelemetry/instrumentation': '0.223.3',
  '@opentelemetry/instrumentation-kafkajs': '0.32.0',
  '@opentelemetry/sdk-trace-node': '2.12.2',
  kafkajs: '2.2.4',
}
const DIST = join(import.meta.dirname, '../../../dist')
const DEADLINE_MS = 120_000

/** Each span is the parent of the next. */
const EXPECTED = [
  'checkout',
  'send orders',
  'process orders',
  'send billing-orders-by-key-repartition',
  'process billing-orders-by-key-repartition',
  'send totals',
  'process totals',
  'mail',
]

await using cleanup = new AsyncDisposableStack()
const directory = cleanup.adopt(temporaryDirectory('sluice-tracing-'), ({ remove }) => remove()).path

function install() {
  const run = (command, ...args) => executeSync([command, ...args], { cwd: directory, stdio: 'inherit' })
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ dependencies: PACKAGES }))
  copyFileSync(join(import.meta.dirname, '../support/tracing/programs.cjs'), join(directory, 'programs.cjs'))
  run('npm', 'install', '--ignore-scripts', '--no-audit', '--no-fund')
  run(process.env.PYTHON ?? 'python3', '-m', 'venv', 'venv')
  run('venv/bin/pip', 'install', '--quiet', '--no-deps', COLLECTOR)
}

function start(command: Command, stdout: 'inherit' | 'pipe' = 'inherit') {
  return cleanup.use(launch(command, { cwd: directory, stdio: ['ignore', stdout, 'inherit'] }))
}

async function succeeded(name: string, program: Launched) {
  await until(`the end of the ${name}`, DEADLINE_MS, () => !program.isRunning())
  assert.equal(program.child.exitCode, 0, `The ${name} has failed`)
}

function accepts(port) {
  const socket = connect(port, '127.0.0.1')
  return once(socket, 'connect').then(
    () => socket.destroy(),
    () => false,
  )
}

/** It prints what it receives, and exports nothing. */
async function startCollector() {
  const [agent] = globSync(join(directory, 'venv/lib/*/site-packages/rotel/rotel-agent'))
  const port = await freePort()
  const endpoints = `--otlp-http-endpoint 127.0.0.1:${port} --otlp-grpc-endpoint 127.0.0.1:0`
  const output = '--exporter blackhole --debug-log traces --debug-log-verbosity detailed'
  const collector = start([agent, ...`start ${endpoints} ${output}`.split(' ')], 'pipe')
  await until('the collector', DEADLINE_MS, () => accepts(port))
  return { url: `http://127.0.0.1:${port}/v1/traces`, log: collector.output }
}

function spansIn(log) {
  return log
    .split(/Span #\d+/)
    .slice(1)
    .map((text) => {
      const field = (name) => new RegExp(`^\\s*${name} *: *(.*)$`, 'm').exec(text)?.[1].trim()
      return {
        name: field('Name'),
        traceId: field('Trace ID'),
        id: field('ID'),
        parentId: field('Parent ID'),
      }
    })
}

install()
const collector = await startCollector()
const cluster = cleanup.use(await startCluster({ topics: ['orders', 'totals'] }))
const [producer, streams, consumer] = ['producer', 'streams', 'consumer'].map((role) =>
  start([process.execPath, 'programs.cjs', role, cluster.bootstrap, collector.url, DIST]),
)
await succeeded('producer', producer)
await succeeded('consumer', consumer)
streams.child.kill('SIGTERM')
await succeeded('Streams application', streams)

await until('the spans', DEADLINE_MS, () =>
  EXPECTED.every((name) => spansIn(collector.log()).some((span) => span.name === name)),
)
const spans = spansIn(collector.log())
const { traceId } = spans.find(({ name }) => name === 'checkout')
const trace = spans.filter((span) => span.traceId === traceId)
const chain = []
for (
  let span = trace.find(({ name }) => name === 'mail');
  span;
  span = trace.find(({ id }) => id === span.parentId)
)
  chain.unshift(span.name)

assert.deepEqual(chain, EXPECTED)
assert.equal(trace.length, EXPECTED.length, 'The trace has other spans')
assert(!collector.log().includes('confidential'), "A span holds a record's content")
console.log(`The collector has received trace ${traceId}:`)
for (const [depth, name] of chain.entries()) console.log(`${'  '.repeat(depth + 1)}${name}`)
