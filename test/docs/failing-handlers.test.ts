/** Follows "When a handler fails" with stock kafkajs and its default options. */
import { Kafka, logLevel } from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { tryExecute } from '../support/processes.ts'
import { PROGRAM } from '../support/sluice.ts'
import { outputPattern } from './page-follower.ts'
import { read } from './pages.ts'

const PAGE = read('docs/build/failing-handlers.md')
const SOON = { timeout: 60_000, interval: 200 }
const blocks = (language: string) =>
  [...PAGE.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'))].map(([, code]) => code)

async function start() {
  const cluster = await startCluster({ nodes: 3, topics: ['orders'] })
  onTestFinished(() => cluster.close())
  const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  await producer.connect()
  const messages = Array.from({ length: 60 }, (_, index) => ({ key: `order-${index}`, value: `${index}` }))
  await producer.send({ topic: 'orders', messages })
  await producer.disconnect()

  const env = { ...process.env, SLUICE_BOOTSTRAP: cluster.bootstrap.join() }
  const sluice = async (command: string) => {
    const { code, stdout, stderr } = await tryExecute(
      [process.execPath, PROGRAM, ...command.split(' ').slice(1)],
      { env },
    )
    expect(code, stderr).toBe(0)
    return stdout.trim()
  }
  return { cluster, kafka, sluice }
}

it('gets a stuck service running, and later has the order handled', async () => {
  const { kafka, sluice } = await start()
  const handled = new Set()
  let isFixed = false
  const consumer = kafka.consumer({ groupId: 'billing' })
  onTestFinished(() => consumer.disconnect())
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    async eachMessage({ message }) {
      if (String(message.value) === '37' && !isFixed) throw new Error('no such customer')
      handled.add(String(message.value))
    },
  })

  const steps = blocks('console').flatMap((block) => block.split(/^\$ /m).slice(1))
  for (const step of steps) {
    const [command, ...lines] = step.split('\n')
    const documented = outputPattern(lines.join('\n'))
    if (command === 'sluice status') await expect.poll(() => sluice(command), SOON).toMatch(documented)
    else expect(await sluice(command)).toMatch(documented)
    if (!command.includes('skip')) continue
    await expect.poll(() => handled.size, SOON).toBe(59)
    isFixed = true
  }
  await expect.poll(() => handled.size, SOON).toBe(60)
}, 180_000)

it('retries with growing delays, and then writes a dead letter', async () => {
  const { cluster, kafka, sluice } = await start()
  for (const command of blocks('sh')[0].trim().split('\n')) await sluice(command)
  const attempts = new Map()
  const handle = async ({ value }) => {
    const count = (attempts.get(String(value)) ?? 0) + 1
    attempts.set(String(value), count)
    if (count <= ({ 5: 1, 6: 2, 7: 3 }[String(value)] ?? 0)) throw new Error('no such customer')
  }
  const AsyncFunction = (async () => {}).constructor
  const clients = await AsyncFunction(
    'kafka',
    'handle',
    `${blocks('js')[0]}\nreturn [consumer, producer]`,
  )(kafka, handle)
  onTestFinished(() => Promise.all(clients.map((client) => client.disconnect())))
  const counts = () => ['4', '5', '6', '7', '59'].map((value) => attempts.get(value))

  await expect.poll(counts, SOON).toEqual([1, 1, 1, 1, 1])
  await expect.poll(async () => JSON.parse(await sluice('sluice group list -o json'))[0].lag, SOON).toBe(0)
  await cluster.advance('10s')
  await expect.poll(counts, SOON).toEqual([1, 2, 2, 2, 1])
  // A leap of five minutes would end the member's session, and it would handle the records twice.
  await sluice('sluice topic alter billing.retry.2 --set delivery.delay.ms=1')
  await expect.poll(counts, SOON).toEqual([1, 2, 3, 3, 1])
  await expect
    .poll(async () => JSON.parse(await sluice('sluice dlq list -o json')), SOON)
    .toMatchObject([{ source: 'orders-0@7', key: 'order-7', attempts: 3, cause: 'Error: no such customer' }])

  await sluice('sluice dlq resend dlq.billing --execute')
  await expect.poll(counts, SOON).toEqual([1, 2, 3, 4, 1])

  // A replay of the running service gets each order once, and the one that was sent again. It repeats no retry.
  await sluice('sluice group reset billing --to 1h --execute')
  await expect.poll(counts, SOON).toEqual([2, 3, 4, 6, 2])
  await expect.poll(async () => JSON.parse(await sluice('sluice group list -o json'))[0].lag, SOON).toBe(0)
  expect(counts()).toEqual([2, 3, 4, 6, 2])
}, 180_000)
