/**
 * Runs programs in the current directory, each with a new cluster and collector, and prints their outcomes as JSON.
 * main.ts starts it in a network namespace, with the tools' directory, a Node.js binary and the programs' command lines.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../../src/runtime/node/files/temporary-directory.ts'
import { execute, executeSync } from '../../../support/processes.ts'
import { startCollector } from './collector.ts'

const TOPICS = ['orders', 'invoices', 'failures', 'sum', 'sum.reply', 'each', 'each.reply']
const TIMEOUT_MS = 120_000

const [tools, node, ...commands] = process.argv.slice(2)
const { decode } = createRequire(join(tools, 'package.json'))('@msgpack/msgpack')

async function run(command: string) {
  await using cluster = await startCluster({
    registry: true,
    topics: TOPICS.map((name) => ({ name, partitions: 2 })),
  })
  await using collector = await startCollector((bytes) => decode(bytes, { useBigInt64: true }))
  const scratch = temporaryDirectory('sluice-kafkajs-run-')
  // The program inherits no variable that could direct a tracer elsewhere.
  const env = {
    BROKERS: cluster.bootstrap.join(),
    REGISTRY_URL: cluster.registryUrl,
    COLLECTOR_URL: collector.url,
    RESULT_FILE: join(scratch.path, 'result.json'),
  }
  try {
    await execute([node, ...command.split(' ')], { env, timeout: TIMEOUT_MS, killSignal: 'SIGKILL' })
    return { result: JSON.parse(readFileSync(env.RESULT_FILE, 'utf8')), spans: collector.spans() }
  } catch (error) {
    return { failure: `${error.message.split('\n')[0]}\n${error.message.slice(-6_000)}` }
  } finally {
    scratch.remove()
  }
}

assert.deepEqual(Object.keys(networkInterfaces()), [], 'This script must run in a new network namespace')
executeSync(['ip', 'link', 'set', 'lo', 'up'])

const outcomes = {}
for (const command of commands) outcomes[command] = await run(command)
console.log(JSON.stringify(outcomes))
