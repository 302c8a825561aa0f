import { expect, it } from 'vitest'
import { memberOf } from './support/consumers.ts'
import { kafkajs, replacement, runOn, until } from './support/differential.ts'

const KEYS = Array.from({ length: 30 }, (_, index) => `clé-${index}`)

/** An instance of an application, which produces without a pause and consumes in the group. */
async function startInstance(stage, library, topic: string, ledger) {
  const kafka = stage.kafka({}, library)
  const producer = kafka.producer()
  const member = await memberOf(stage, topic, { kafka })
  await producer.connect()
  await member.run((offset, { partition, message }) => {
    if (offset > ledger.next[partition]) ledger.gaps.push([partition, offset])
    ledger.next[partition] = Math.max(ledger.next[partition], offset + 1)
    ledger.places.add(`${message.key} ${partition}`)
    ledger.read.add(String(message.value))
  })

  let isStopped = false
  const producing = (async () => {
    while (!isStopped)
      await producer.send({ topic, messages: KEYS.map((key) => ({ key, value: String(ledger.sent++) })) })
  })()
  await member.awaitRecords(200)
  return {
    member,
    async stopProducing() {
      isStopped = true
      await producing
    },
  }
}

it('rolls a group to the replacement and back under load, without skipping a record or moving a key', () =>
  runOn(
    'replacement',
    async (stage) => {
      const topic = await stage.createTopic('topic', 6)
      const ledger = { sent: 0, read: new Set(), places: new Set(), next: Array(6).fill(0), gaps: [] }
      const running = []
      for (const library of [kafkajs, replacement, kafkajs].flatMap((one) => [one, one, one])) {
        running.push(await startInstance(stage, library, topic, ledger))
        if (running.length <= 3) continue
        const { member, stopProducing } = running.shift()
        await Promise.all([member.consumer.disconnect(), stopProducing()])
        expect(member.payloads('CRASH')).toEqual([])
      }

      await Promise.all(running.map(({ stopProducing }) => stopProducing()))
      await until(() => ledger.read.size === ledger.sent)
      expect([ledger.gaps, ledger.places.size]).toEqual([[], KEYS.length])
    },
    process.env.KAFKA_BOOTSTRAP ? undefined : { nodes: 3 },
  ))
