/** The requests of kafkajs members, for a coordinator without a broker. */
import { encodeSubscription } from '../../../../src/coordination/groups/consumer/classic-protocol.ts'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { consumerProtocolAssignment } from '../../../../src/protocol/consumer-protocol.ts'
import { TestCoordinator } from '../consumer/coordinator.ts'

export const SESSION_MS = 30_000

export function assignmentOf(partitions: Record<string, number[]>): Buffer {
  const assignedPartitions = Object.entries(partitions).map(([topic, partitions]) => ({ topic, partitions }))
  return Buffer.concat([
    Buffer.alloc(2),
    encodeToBuffer(consumerProtocolAssignment, 0, { assignedPartitions }),
  ])
}

export class KafkajsGroup extends TestCoordinator {
  needsRejoinHelp = true
  topics = ['t']
  protocol = 'RoundRobinAssigner'

  get classic() {
    return this.state.groups.get('g')
  }

  /** A new member's id is its name. */
  join(name: string, groupInstanceId: string | null = null) {
    const request = {
      memberId: this.classic?.members.has(this.idOf(name)) ? this.idOf(name) : '',
      groupInstanceId,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: 60_000,
      protocolType: 'consumer',
      protocols: [{ name: this.protocol, metadata: encodeSubscription(this.topics) }],
    }
    return this.request('join-group', 3, request, {
      needsRejoinHelp: this.needsRejoinHelp,
      newMemberUuid: name,
    })
  }

  idOf(name: string): string {
    return `c-${name}`
  }

  /** `partitions` has each member's partitions of topic `t`. */
  sync(name: string, partitions: Record<string, number[]> = {}) {
    const assignments = Object.entries(partitions).map(([member, t]) => ({
      memberId: this.idOf(member),
      assignment: assignmentOf({ t }),
    }))
    return this.send('sync-group', name, { protocolType: null, protocolName: null, assignments })
  }

  beat(name: string): number {
    return this.send('heartbeat', name).errorCode
  }

  /** The first member leads. */
  stabilize(partitions: Record<string, number[]>): this {
    const names = Object.keys(partitions)
    for (const name of names) this.join(name)
    if (this.classic.phase === 'PreparingRebalance') this.join(names[0])
    for (const name of names) this.sync(name, name === names[0] ? partitions : {})
    return this
  }

  send(type: string, name: string, fields = {}) {
    const { generation } = this.classic
    const member = { memberId: this.idOf(name), groupInstanceId: null }
    const request = { ...member, generationId: generation, generationIdOrMemberEpoch: generation, ...fields }
    return this.request(type, type === 'leave-group' ? 2 : 3, request, {
      needsRejoinHelp: this.needsRejoinHelp,
    })
  }

  pass(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) this.advance(500)
  }
}
