/** Sluice's coordinator responds as Kafka 4.3.1 did in `kafka.json`. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type BrokerProcess, startBroker } from '../../../cluster/support/broker-process.ts'
import { RawConnection } from '../../../cluster/support/raw-connection.ts'
import recorded from './kafka.json' with { type: 'json' }
import { awaitCoordinators, scenarios, settings, transcriptOf } from './scenarios.ts'

let broker: BrokerProcess
let raw: RawConnection
beforeAll(async () => {
  broker = await startBroker({ settings })
  raw = await RawConnection.open(broker.port)
  await awaitCoordinators(raw)
})
afterAll(async () => {
  raw.close()
  await broker.close()
})

it.each(Object.keys(scenarios))('%s', async (name) => {
  expect(await transcriptOf(raw, name, 0)).toEqual(recorded[name])
})
