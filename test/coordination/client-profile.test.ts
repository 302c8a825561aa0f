import { describe, expect, it } from 'vitest'
import { connectionNeeds, requestNeeds, reusesSequences } from '../../src/coordination/client-profile.ts'
import { buildBatch } from '../../src/protocol/records/builder.ts'

const named = (needs) => Object.keys(needs).filter((need) => needs[need])
const unnamed = { softwareName: 'unknown' }

describe('the client profile', () => {
  it.each([
    ['apache-kafka-java', '4.3.1', []],
    ['sluice', '0.8.0', ['extensions']],
    ['librdkafka', '2.9.0', ['disconnectFromFormerCoordinator', 'steadyAssignment']],
    [
      'confluent-kafka-python',
      '2.9.0-rdkafka-2.10.1',
      ['disconnectFromFormerCoordinator', 'steadyAssignment', 'brokerAliases'],
    ],
    ['unknown', 'unknown', ['gateway', 'sequenceRepair']],
  ])('gives %s %s its needs', (softwareName, softwareVersion, needs) => {
    expect(named(connectionNeeds({ softwareName, softwareVersion }))).toEqual(needs)
  })

  it.each([
    ['without a handshake', { apiVersion: 11, connection: unnamed }, true],
    ["after kafkajs's handshake", { apiVersion: 11, connection: { ...unnamed, handshakeVersion: 2 } }, true],
    [
      "after aiokafka's handshake",
      { apiVersion: 11, connection: { ...unnamed, handshakeVersion: 0 } },
      false,
    ],
    ['in another version', { apiVersion: 10, connection: unnamed }, false],
    ['of a named client', { apiVersion: 11, connection: { softwareName: 'librdkafka' } }, false],
    [
      'that is forwarded',
      { apiVersion: 11, connection: { softwareName: 'sluice' }, forwardedFor: unnamed },
      true,
    ],
  ])('judges a fetch %s', (_case, call, isKafkajs) => {
    expect(requestNeeds('Fetch', call).skipMarkers).toBe(isKafkajs)
  })

  it.each([
    ['a first epoch', unnamed, { producerEpoch: 0 }, true],
    ['a transaction', unnamed, { producerEpoch: 3, isTransactional: true }, true],
    ['a raised epoch', unnamed, { producerEpoch: 3 }, false],
    ['a named client', { softwareName: 'librdkafka' }, { producerEpoch: 0 }, false],
  ])('judges the sequence numbers of %s', (_case, client, header, isReused) => {
    const records = [{ key: null, value: null, timestampMs: 0 }]
    const batch = buildBatch(records, { producerId: 7n, baseSequence: 0, ...header })
    expect(reusesSequences(client, batch)).toBe(isReused)
  })
})
