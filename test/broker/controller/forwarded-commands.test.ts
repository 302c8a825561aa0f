/** Commands that a follower forwards to the active controller. */
import { describe, expect, it } from 'vitest'
import { Settings } from '../../../src/broker/config/settings.ts'
import { untyped } from '../../../src/broker/controller/commands/command.ts'
import { Controller } from '../../../src/broker/controller/controller.ts'
import { createTopicsCommand } from '../../../src/broker/handlers/create-topics.ts'
import { MutationQuotas } from '../../../src/broker/quotas/mutation-quotas.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { registration, requestedTopic } from '../../coordination/metadata/support.ts'
import { QuorumCluster, type QuorumNode } from '../quorum/support/quorum-cluster.ts'

function controllerOf({ id, quorum, cluster }: QuorumNode): Controller {
  const node = { nodeId: id, statics: new Map<string, string>() }
  const canReach = () => Promise.resolve(true)
  const facts = {
    quorum,
    node,
    random: cluster.random,
    mutationQuotas: new MutationQuotas(cluster.clock, new MetricsRegistry(), new Settings(id, new Map())),
    canReach,
    hasLiveSession: () => false,
    renewSession() {},
  }
  return new Controller(facts, [untyped(createTopicsCommand)], silentLog)
}

/**
 * Creates a topic through a follower, on a live broker 9 that never applies metadata. Returns the error code.
 */
async function createThroughFollower(timeoutMs: number): Promise<number | undefined> {
  const cluster = await QuorumCluster.started()
  const { theLeader, others } = cluster
  const [follower] = others
  if (follower === undefined) return expect.unreachable()
  const { listeners: endPoints, isMigratingZkBroker, ...broker } = registration(9, 9)
  const value = {
    ...broker,
    endPoints,
    isMigratingZkBroker,
    brokerEpoch: 9n,
    fenced: false,
    inControlledShutdown: false,
    cordonedLogDirs: null,
  }
  const records = [{ type: 'RegisterBrokerRecord' as const, value }]
  await cluster.settled(theLeader.quorum.submit(() => ({ records, reply: null })))
  controllerOf(theLeader)
  const topics = [requestedTopic('t', { assignments: [[9]] })]
  const request = { topics, timeoutMs, validateOnly: false }
  const answer = controllerOf(follower).call(createTopicsCommand, createTopics.versions.max, request)
  return (await cluster.settled(answer)).topics[0]?.errorCode
}

describe('a forwarded command', () => {
  it('is executed even with a timeout of 0', async () => {
    expect(await createThroughFollower(0)).toBe(errorCode.NONE)
  })

  it('gets a response within its timeout if a broker does not apply the change', async () => {
    expect(await createThroughFollower(4_000)).toBe(errorCode.NONE)
  })
})
