/** What a kafkajs group goes through after its coordinator has moved. */
import { describe, expect, it } from 'vitest'
import { storedAbsences } from '../../../../src/coordination/groups/rejoin/awaited-members.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { assignmentOf, KafkajsGroup, SESSION_MS } from './kafkajs-group.ts'

const SPLIT = { a: [0], b: [1] }

function movedGroup(): KafkajsGroup {
  const group = new KafkajsGroup({ t: 2 }).stabilize(SPLIT)
  group.reload()
  return group
}

describe('a leader that rejoins', () => {
  it('keeps the generation if it computes the same assignment', () => {
    const group = movedGroup()
    const { generation } = group.classic
    expect(group.join('a')).toMatchObject({ generationId: generation, members: { length: 2 } })
    expect(group.sync('a', SPLIT)).toMatchObject({ errorCode: 0, assignment: assignmentOf({ t: [0] }) })
    expect(group.sync('b')).toMatchObject({ errorCode: 0, assignment: assignmentOf({ t: [1] }) })
    expect(group.classic).toMatchObject({ phase: 'Stable', generation })
  })

  it.each([{ a: [0], b: [1, 2] }, { a: [0] }])('starts a rebalance with the assignment %j', (changed) => {
    const group = movedGroup()
    group.join('a')
    expect(group.sync('a', changed).errorCode).toBe(errorCode.REBALANCE_IN_PROGRESS)
    expect(group.beat('b')).toBe(errorCode.REBALANCE_IN_PROGRESS)
  })

  it('starts a rebalance at once for another client', () => {
    const group = Object.assign(movedGroup(), { needsRejoinHelp: false })
    group.join('a')
    expect(group.classic.phase).toBe('PreparingRebalance')
  })
})

describe('absent members', () => {
  it('are those without a JoinGroup or Heartbeat since the load', () => {
    const group = new KafkajsGroup({ t: 4 }).stabilize({ a: [0], b: [1], c: [2], d: [3] })
    expect(group.classic.absentMembers.size).toBe(0)
    group.reload()
    group.join('a')
    group.beat('b')
    group.send('leave-group', 'c')
    expect([...group.classic.absentMembers.keys()]).toEqual([group.idOf('d')])
  })

  /** Both members have crashed. A third waits for them, while the coordinator moves every 10 s. */
  function waitThroughMoves(group: KafkajsGroup): number {
    for (let waitedMs = 0; waitedMs < 3 * SESSION_MS; waitedMs += 1_000) {
      if (waitedMs % 10_000 === 0) {
        group.reload()
        group.join('restarted')
      }
      if (group.classic.phase === 'CompletingRebalance') return waitedMs
      group.pass(1_000)
    }
    return Number.POSITIVE_INFINITY
  }

  it('hold up the group for one session, and for the uncounted second before each move', () => {
    expect(waitThroughMoves(movedGroup())).toBe(SESSION_MS + 3_000)
  })

  it('get a new session with each move for another client', () => {
    const group = Object.assign(movedGroup(), { needsRejoinHelp: false })
    expect(waitThroughMoves(group)).toBe(Number.POSITIVE_INFINITY)
  })

  it('get their whole session back when they return, also after another move', () => {
    const group = movedGroup()
    group.join('a')
    group.pass(12_000)
    expect([...storedAbsences(group.classic)]).toEqual([[group.idOf('b'), 12_000]])

    group.reload()
    for (const name of ['a', 'b']) group.beat(name)
    group.pass(3_000)
    group.reload()
    group.pass(SESSION_MS - 500)
    expect(group.classic.members.size).toBe(2)
  })

  it('expire at once after a move if their session had ended before it', () => {
    const group = movedGroup()
    group.join('a')
    for (let i = 0; i < 4; i++) {
      group.pass(10_000)
      group.beat('a')
    }
    expect([...storedAbsences(group.classic)]).toEqual([[group.idOf('b'), SESSION_MS]])
    group.reload()
    group.advance(0)
    expect([...group.classic.members.keys()]).toEqual([group.idOf('a')])
  })

  it('cause no write if they return within the interval', () => {
    const group = movedGroup()
    const { stored } = group.classic
    for (const name of ['a', 'b']) group.join(name)
    group.pass(9_000)
    expect(group.classic.stored).toBe(stored)
  })
})
