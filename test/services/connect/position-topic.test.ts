import { expect, it } from 'vitest'
import { checkPositionTopic } from '../../../src/services/common/position-topic.ts'
import { startStage } from '../../broker/backup/support/stage.ts'
import { onCluster } from '../../broker/security/acls/row.ts'
import { aclOf } from '../../broker/security/acls/session.ts'
import { addAcls } from '../../client/admin-calls.ts'
import { startVirtual } from '../virtual.ts'
import { startWorker } from './virtual.ts'

const ON = { 'backup.enable': true }

async function warningsFor(client) {
  const warnings = []
  await checkPositionTopic(client, 'positions', { warn: (message) => warnings.push(message) })
  return warnings
}

it.each([
  ['positions', ON, 1],
  ['connect-offsets', ON, 0],
  ['positions', { ...ON, 'backup.position.topics': 'other, pos*' }, 0],
  ['connect-offsets', { ...ON, 'backup.position.topics': '' }, 1],
  ['positions', { 'backup.enable': false }, 0],
])('a worker with the offset topic %s and brokers with %j logs %i warnings', async (topic, set, count) => {
  await using virtual = await startVirtual()
  await virtual.run(virtual.client().admin.alterConfigs([{ type: 'broker', name: '', set }]))
  const { logs } = await startWorker(virtual, { 'offset.storage.topic': topic })
  expect(logs.filter((line) => line.includes(`backup.position.topics does not match ${topic}`))).toHaveLength(
    count,
  )
})

it('is quiet without the right to describe configs', async () => {
  const settings = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true' }
  using stage = await startStage({ nodes: 1, settings })
  expect(await stage.run(warningsFor(stage.client))).toHaveLength(1)
  await stage.run(addAcls(stage.cluster, [{ ...aclOf(onCluster('ALL')), principal: 'User:operator' }]))
  expect(await stage.run(warningsFor(stage.client))).toEqual([])
})

it.each([
  ['Apache Kafka', {}],
  ['release 0.2.0', { 'backup.enable': { value: 'true' } }],
])('is quiet with the configs of %s', async (_, configs) => {
  const admin = {
    describeCluster: async () => ({ brokers: [{ id: 0 }] }),
    describeConfigs: async () => [{ configs }],
  }
  expect(await warningsFor({ admin })).toEqual([])
})
