/** How a single follower handles the leader's entries and snapshots. */
import { expect, it } from 'vitest'
import type { RaftEffect } from '../../../src/coordination/raft/effect.ts'
import type { RaftEvent } from '../../../src/coordination/raft/event.ts'
import type { RaftMessage } from '../../../src/coordination/raft/message.ts'
import { createRaftNode } from '../../../src/coordination/raft/raft-node.ts'

const voters = [1, 2, 3].map((id) => ({ id, directoryId: `d${id}`, endpoints: [] }))

/** A new node 2, with node 1 as the leader of epoch 1. */
class Follower {
  readonly machine = createRaftNode({
    self: { id: 2, directoryId: 'd2' },
    state: { epoch: 0, votedFor: null, leaderId: null },
    spans: [],
    snapshot: null,
    logStartOffset: 0,
    voters: [{ offset: -1, voters }],
  })

  constructor() {
    this.machine.start()
  }

  /** Returns all resulting effects. State writes complete at once. */
  receive(event: RaftEvent): readonly RaftEffect[] {
    const effects = this.machine.receive(event)
    return effects.flatMap((effect) =>
      effect.type === 'persist-state'
        ? [effect, ...this.receive({ type: 'state-persisted', state: effect.state })]
        : [effect],
    )
  }

  hear(message: RaftMessage): readonly RaftEffect[] {
    return this.receive({ type: 'message', from: 1, message })
  }
}

function accepted(effects: readonly RaftEffect[]): readonly number[] {
  return effects.flatMap((effect) => {
    if (effect.type !== 'send' || effect.message.type !== 'append-response') return []
    const { outcome } = effect.message
    return outcome.kind === 'accepted' ? [outcome.endOffset] : []
  })
}

it('keeps unsynced entries when a snapshot that they cover arrives', () => {
  const follower = new Follower()
  follower.hear({
    type: 'append-request',
    epoch: 1,
    leaderId: 1,
    previous: { endOffset: 0, epoch: 0 },
    spans: [{ epoch: 1, baseOffset: 0, endOffset: 10 }],
    batches: [Buffer.from('entries')],
    highWatermark: 0,
    round: 1,
  })
  const chunk = follower.hear({
    type: 'snapshot-chunk',
    epoch: 1,
    leaderId: 1,
    snapshot: { endOffset: 4, epoch: 1 },
    position: 0,
    bytes: Buffer.from('snapshot'),
    isLast: true,
  })
  expect(chunk.map(({ type }) => type)).not.toContain('install-snapshot')
  expect(accepted(follower.receive({ type: 'log-persisted', endOffset: 10 }))).toEqual([10])
  expect(follower.machine.status.log).toEqual({ endOffset: 10, epoch: 1 })
})

it('resumes a partly received snapshot after an election timeout', () => {
  const follower = new Follower()
  const piece = (position: number): readonly RaftEffect[] =>
    follower.hear({
      type: 'snapshot-chunk',
      epoch: 1,
      leaderId: 1,
      snapshot: { endOffset: 4, epoch: 1 },
      position,
      bytes: Buffer.alloc(100),
      isLast: false,
    })
  piece(0)
  follower.receive({ type: 'timer', timer: 'election' })
  expect(follower.machine.status.role).toBe('pre-candidate')
  expect(piece(100)).toContainEqual(expect.objectContaining({ type: 'keep-chunk', position: 100 }))
})
