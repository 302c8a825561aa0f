import { expect, it } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { backupStep, stepAction } from '../../../src/protocol/extensions/backup.ts'
import { addAcls } from '../../client/admin-calls.ts'
import { onCluster, onTopic } from '../security/acls/row.ts'
import { aclOf } from '../security/acls/session.ts'
import { startStage } from './support/stage.ts'

it('needs the documented rights for each command', async () => {
  const settings = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true' }
  using stage = await startStage({ nodes: 1, settings })
  await stage.run(stage.admin.createTopics([{ name: 'orders', partitions: 1 }]))
  const grant = (host: string, ...needs) =>
    stage.run(
      addAcls(
        stage.cluster,
        needs.map((need) => ({ ...aclOf(need), principal: 'User:ANONYMOUS', host })),
      ),
    )
  await grant('admin', onCluster('ALL'), onTopic('ALL', '', '*'))

  const COMMANDS = [
    'backup status',
    'backup list',
    'bucket status',
    'bucket discard',
    'bucket accept-loss',
    'backup create',
    'backup verify',
    'topic restore orders --as copy',
  ]
  const allowed = async () => {
    const results = []
    for (const words of COMMANDS) {
      const { exitCode, errors } = await stage.sluice(words)
      expect(errors).toMatch(/^$|AUTHORIZATION_FAILED/)
      results.push(exitCode === 0)
    }
    return COMMANDS.filter((_, index) => results[index])
  }

  expect(await allowed()).toEqual([])
  await grant('*', onCluster('DESCRIBE'))
  expect(await allowed()).toEqual(COMMANDS.slice(0, 3))
  await grant('*', onCluster('ALTER'), onTopic('DESCRIBE', '', '*'))
  expect(await allowed()).toEqual(COMMANDS.slice(0, 7))
  await grant('*', onTopic('READ', '', 'orders'))
  expect(await allowed()).toEqual(COMMANDS.slice(0, 7))
  await grant('*', onTopic('CREATE', '', 'copy'))
  expect(await allowed()).toEqual(COMMANDS)

  const held = await stage.run(
    stage.simulation.client('app').request(null, backupStep, { action: stepAction.hold }),
  )
  expect(held.errorCode).toBe(errorCode.CLUSTER_AUTHORIZATION_FAILED)
})
