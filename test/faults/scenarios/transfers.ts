/**
 * Runs examples/exactly-once.js against three real nodes, kills nodes and the application in turn, and checks that every
 * transfer is booked exactly once.
 *
 *   npm run faults -- transfers --kills 30
 */
import { resolve } from 'node:path'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { CommittedReader } from '../support/committed-reader.ts'
import { conclude, isProgram, numberArgument, pause } from '../support/script.ts'

const APP = resolve(import.meta.dirname, '../../../examples/exactly-once.js')
const TIMEOUT_MS = 120_000
const PARTITIONS = 3

/** Restarts the application whenever it exits, as a supervisor would. */
function supervise(bootstrap: string) {
  let app: Launched
  let isStopped = false
  const start = (): void => {
    app = launch([process.execPath, APP, bootstrap], { stdio: 'ignore' })
    void app.exited.then(() => isStopped || start())
  }
  start()
  return {
    kill: () => app.child.kill('SIGKILL'),
    stop() {
      isStopped = true
      app.child.kill('SIGKILL')
    },
  }
}

/** Returns the violations. */
export async function runTransfers(kills: number, report: (line: string) => void): Promise<string[]> {
  const cluster = await BrokerCluster.start({ settings: { 'num.partitions': String(PARTITIONS) } })
  const kafka = kafkaOf(cluster)
  const producer = kafka.producer({
    idempotent: true,
    maxInFlightRequests: 1,
    retry: { retries: 100, maxRetryTime: 500 },
  })
  await producer.connect()
  const ledger = await CommittedReader.start(kafka, 'ledger')
  const app = supervise(cluster.bootstrap)
  let sent = 0
  let isSending = true
  const sending = (async () => {
    for (; isSending; await pause(10)) {
      const transfer = { id: sent, from: `account-${sent % 7}`, to: `account-${7 + (sent % 5)}`, amount: 1 }
      // Without a partition, kafkajs picks another one for a retry, and so repeats this record and drops a later one.
      const message = { partition: sent % PARTITIONS, value: JSON.stringify(transfer) }
      await producer.send({ topic: 'transfers', messages: [message] })
      sent++
    }
  })()
  const booked = (count: number) =>
    until(`${count} transfers are booked`, TIMEOUT_MS, () => new Set(ledger.values).size >= 2 * count)
  try {
    for (let kill = 0; kill < kills; kill++) {
      await booked(sent + 10)
      const node = 1 + (Math.floor(kill / 2) % 3)
      if (kill % 2 === 1) app.kill()
      else {
        await cluster.kill(node)
        await booked(sent + 1)
        await cluster.startNode(node)
      }
      report(`killed ${kill % 2 === 1 ? 'the application' : `node ${node}`} after ${sent} transfers`)
    }
    isSending = false
    await sending
    await booked(sent)
    report(`${sent} transfers, ${ledger.values.length} entries`)
    return ledger.values.length === 2 * sent ? [] : [`${ledger.values.length - 2 * sent} entries too many`]
  } finally {
    isSending = false
    app.stop()
    await Promise.allSettled([sending])
    await Promise.allSettled([producer.disconnect(), ledger.stop()])
    await cluster.close()
  }
}

if (isProgram(import.meta.url))
  conclude(
    await runTransfers(numberArgument('kills', 30), console.log),
    'every transfer was booked exactly once',
  )
