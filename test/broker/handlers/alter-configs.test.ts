/** Config changes that one broker receives and a controller on another node decides. */
import { describe, expect, it } from 'vitest'
import type { ControllerContext } from '../../../src/broker/controller/commands/command.ts'
import { alterConfigsCommand } from '../../../src/broker/handlers/alter-configs.ts'
import { incrementalAlterConfigsCommand } from '../../../src/broker/handlers/incremental-alter-configs.ts'
import type { MetadataCommand } from '../../../src/broker/quorum/metadata-quorum.ts'
import { decideBrokerHeartbeat } from '../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { decideFenceBroker } from '../../../src/coordination/metadata/decide/fence-broker.ts'
import { type MetadataImage, topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { applied, cluster, heartbeat, node, withTopic } from '../../coordination/metadata/support.ts'

const BROKER = 4

/**
 * A leaderless partition: broker 3, the last ISR member, is down, and broker 2 is back but outside the ISR.
 */
function leaderless(): MetadataImage {
  let image = withTopic(cluster(null, null, null), 't', { assignments: [[2, 3]] })
  for (const brokerId of [2, 3])
    image = applied(
      image,
      decideFenceBroker(image, { brokerId, brokerEpoch: BigInt(brokerId) }, node).records,
    )
  return applied(image, decideBrokerHeartbeat(image, heartbeat(2, 2n), node).records)
}

/** Controller 1 decides requests that broker 2 received. */
class Bench {
  image = leaderless()

  get facts(): ControllerContext {
    const submit = <Reply>(command: MetadataCommand<Reply>): Promise<Reply> => {
      const { records, reply } = command(this.image, 1_000)
      this.image = applied(this.image, records)
      return Promise.resolve(reply)
    }
    const quorum = { submit, whenApplied: () => Promise.resolve(), appliedOffset: 0 }
    return { quorum, node, receivedBy: 2 } as unknown as ControllerContext
  }

  get leader(): number | undefined {
    return topicByName(this.image, 't')?.partitions.get(0)?.leader
  }
}

describe('a per-broker config', () => {
  const name = 'unclean.leader.election.enable'
  const resource = { resourceType: BROKER, resourceName: '2' }

  it("triggers no unclean election that the controller's config forbids", async () => {
    const bench = new Bench()
    expect(bench.leader).toBe(-1)
    const configs = [{ name, configOperation: 0, value: 'true' }]
    const request = { resources: [{ ...resource, configs }], validateOnly: false }
    const { responses } = await incrementalAlterConfigsCommand.execute(request, bench.facts, 1)
    expect(responses[0]?.errorCode).toBe(0)
    expect(bench.leader).toBe(-1)
  })

  it('triggers no unclean election through AlterConfigs either', async () => {
    const bench = new Bench()
    const request = { resources: [{ ...resource, configs: [{ name, value: 'true' }] }], validateOnly: false }
    const { responses } = await alterConfigsCommand.execute(request, bench.facts, 2)
    expect(responses[0]?.errorCode).toBe(0)
    expect(bench.leader).toBe(-1)
  })
})
