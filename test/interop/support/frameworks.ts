/** Has a Java framework copy a topic while each node is killed in turn. */

import { Admin, Producer } from '../../../src/client/internal.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import type { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { CommittedReader } from '../../faults/support/committed-reader.ts'
import { pause } from '../../faults/support/script.ts'
import { connectTo } from '../../faults/support/test-client.ts'
import { launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { java } from './programs.ts'

const TIMEOUT_MS = 180_000
const PARTITIONS = 3

export const FRAMEWORKS = {
  StreamsApp: { isExactlyOnce: true },
  SpringApp: { isExactlyOnce: true },
  FlinkApp: { isExactlyOnce: true },
  // Its group has the name of the input.
  StormApp: { isExactlyOnce: false, commitsOffsets: true },
  SparkApp: { isExactlyOnce: false, jvmOptions: ['--add-opens=java.base/sun.nio.ch=ALL-UNNAMED'] },
}

/** Returns a function that kills the program and removes its files. */
function start(name: string, programArgs: string[]): () => Promise<void> {
  const [command = '', ...args] = java(name)
  const { path, remove } = temporaryDirectory('sluice-framework-')
  const jvmOptions = [`-Djava.io.tmpdir=${path}`, ...(FRAMEWORKS[name].jvmOptions ?? [])]
  const app = launch([command, ...jvmOptions, ...args, ...programArgs], { cwd: path, stdio: 'inherit' })
  return async () => {
    await app.kill('SIGKILL')
    remove()
  }
}

/** Returns the violations. */
export async function runFramework(name: string, nodes: BrokerCluster): Promise<string[]> {
  await using cleanup = new AsyncDisposableStack()
  const client = cleanup.adopt(connectTo(nodes.bootstrap, TIMEOUT_MS), (opened) => opened.close())
  const admin = new Admin(client)
  const input = `${name}-in`
  const output = `${name}-out`
  await admin.createTopics([input, output].map((topic) => ({ name: topic, partitions: PARTITIONS })))
  cleanup.defer(start(name, [nodes.bootstrap, input, output]))
  const reader = await CommittedReader.start(kafkaOf({ bootstrap: nodes.bootstrap }), output)
  cleanup.defer(() => reader.stop())

  // Not kafkajs: its idempotent producer loses track of its sequences when only some partitions of a send fail.
  const producer = new Producer(client)
  const sent: string[] = []
  const sendUntilCopied = async (): Promise<void> => {
    const target = sent.length + 100
    await until(`${name} copies records`, TIMEOUT_MS, async () => {
      const values = Array.from({ length: 10 }, (_, index) => String(sent.length + index))
      sent.push(...values)
      await producer.send(
        input,
        values.map((value) => ({ key: Buffer.from(value), value: Buffer.from(value) })),
      )
      await pause(50)
      return new Set(reader.values).size >= target
    })
  }

  await sendUntilCopied()
  for (const node of [1, 2, 3]) {
    await Promise.all([sendUntilCopied(), pause(50).then(() => nodes.kill(node))])
    await sendUntilCopied()
    await nodes.startNode(node)
    await sendUntilCopied()
  }

  await until(`${name} copies everything`, TIMEOUT_MS, () => {
    const copied = new Set(reader.values)
    return sent.every((value) => copied.has(value))
  })
  if (FRAMEWORKS[name].commitsOffsets)
    await until(`${name} commits its offsets`, TIMEOUT_MS, async () => {
      const offsets = await admin.listGroupOffsets(input)
      return offsets.reduce((sum, { offset }) => sum + offset, 0) === sent.length
    })

  console.log(`${name}: ${sent.length} records in, ${reader.values.length} out, through three kills`)
  if (new Set(reader.values).size > sent.length) return [`${name} wrote records that were not sent`]
  return FRAMEWORKS[name].isExactlyOnce && reader.values.length > sent.length
    ? [`${name} wrote duplicates`]
    : []
}
