/** When `Delivery` lets a rebalance task run, and which topics a consumer accepts. */
import { expect, it } from 'vitest'
import { isTopic } from '../../../src/client/consumer/consumer-options.ts'
import { Delivery } from '../../../src/client/consumer/delivery.ts'

const settle = () => new Promise((resolve) => setImmediate(resolve))

/** No timer ever fires, so only a notification ends a wait. */
function start() {
  const clock = { monotonicMs: () => -1, schedule: () => ({ cancel() {} }) }
  const context = { config: {}, cluster: { world: { clock } }, errors: { throwPending() {} }, assignment: {} }
  return new Delivery(context, { onPoll() {}, sessionEndMs: () => 0 })
}

it('runs tasks one after the other', async () => {
  const delivery = start()
  const first = Promise.withResolvers()
  const started = []
  void delivery.whenIdle(() => started.push(1) && first.promise)
  const second = delivery.whenIdle(async () => started.push(2))
  await settle()
  expect(started).toEqual([1])
  first.resolve()
  await second
  expect(started).toEqual([1, 2])
})

it('takes a name, or a definition with two deserializers', () => {
  const serializer = { deserialize() {} }
  expect(['t', { name: 't', key: serializer, value: serializer }].map(isTopic)).toEqual([true, true])
  const invalid = [
    null,
    { key: serializer, value: serializer },
    { name: 't', key: {}, value: serializer },
    { name: 't', key: serializer, value: {} },
    { name: 't', value: serializer },
  ]
  expect(invalid.filter(isTopic)).toEqual([])
})
