/** An operator who restores, recovers, empties, stops and starts nodes in random order, while a producer writes to each of them. */
import { expect } from 'vitest'
import { LEADER_ACKS, operatorOf } from './operator.ts'
import { json, send } from './shop.ts'
import { startStage } from './stage.ts'

const STEPS = 14
const RESCUE_ROUNDS_MAX = 5

/** Returns how many histories acknowledged a write. */
export async function operateRandomly(seed: number): Promise<number> {
  const size = seed % 5 === 0 ? 5 : 3
  using stage = await startStage({ seed, nodes: size })
  const { simulation } = stage
  const operator = operatorOf(stage)
  const random = simulation.random.stream('operator')
  const ids = simulation.nodes.map(({ id }) => id)
  await stage.run(
    stage.admin.createTopics([
      { name: 'orders', partitions: 1, replicationFactor: random.pick([1, 3, 3]), configs: LEADER_ACKS },
    ]),
  )
  await send(stage, 'orders', ['saved'])
  const { id: pointId } = await json(stage, 'backup create')

  const steps: string[] = []
  /** The histories that have had a majority of the disks. */
  const entitled = new Set<string>()
  const forced = new Set<string>()
  const writers: string[] = []
  const alone = new Set<number>()
  let acknowledged: string[] = []

  /** Only the operator deletes records. */
  async function destroying(action: () => unknown): Promise<void> {
    await action()
    const text = operator.storedText()
    acknowledged = acknowledged.filter((value) => text.includes(value))
  }

  function start(id: number, voters = ids): void {
    if (simulation.node(id).isRunning) return
    if (voters.length === 1) alone.add(id)
    else alone.delete(id)
    operator.configureVoters(id, voters)
    operator.start(id)
  }

  async function recoverIfPossible(id: number, keep: readonly number[] = []): Promise<boolean> {
    const refusal = /not a node's data directory|must hold the metadata log|does not list node|--keep/
    return await operator.recover(id, keep).then(
      () => true,
      (error) => (refusal.test(error.message) ? false : Promise.reject(error)),
    )
  }

  const actions = {
    restore: (id) =>
      destroying(() => operator.restore(id, { pointId })).then(() => random.chance(0.7) && start(id)),
    recover: (id) => recoverIfPossible(id).then(() => random.chance(0.7) && start(id)),
    recoverKeeping: (id) => recoverIfPossible(id, [(id % size) + 1]),
    empty: (id) => destroying(() => simulation.node(id).wipe()).then(() => random.chance(0.7) && start(id)),
    kill: (id) => simulation.node(id).kill(),
    killAll: () => simulation.nodes.forEach((node) => void node.kill()),
    start: (id) => start(id),
    startAll: () => ids.forEach((id) => void start(id)),
    startAlone: (id) => operator.historyOf(id) !== null && start(id, [id]),
  }
  const names = [...Object.keys(actions), 'restore', 'empty', 'start', 'startAll']

  async function probe(): Promise<void> {
    const attempts = ids.flatMap((id) =>
      [1, -1].map((acks) => ({ id, acks, value: `<${steps.length}/${id}/${acks}>` })),
    )
    const acked: typeof attempts = []
    await stage.run(
      Promise.all(
        attempts.map(async (one) => (await operator.write(one.id, one.value, one.acks)) && acked.push(one)),
      ),
    )

    const histories = ids.map(operator.historyOf)
    for (const id of alone) if (simulation.node(id).isRunning) forced.add(operator.historyOf(id))
    const majority = histories.find(
      (one) => one !== null && 2 * histories.filter((other) => other === one).length > size,
    )
    if (majority !== undefined) entitled.add(majority)

    for (const { id, acks, value } of acked) {
      const history = operator.historyOf(id)
      if (acks === -1) acknowledged.push(value)
      if (forced.has(history)) continue
      expect([...entitled], `${value} is from a history that had a majority, after ${steps}`).toContain(
        history,
      )
      if (history !== writers.at(-1)) writers.push(history)
    }
    expect(new Set(writers).size, `no history writes after its successor, after ${steps}`).toBe(
      writers.length,
    )
    const text = operator.storedText()
    expect(
      acknowledged.filter((value) => !text.includes(value)),
      `deleted after ${steps}`,
    ).toEqual([])
  }

  await probe()
  for (let step = 0; step < STEPS; step++) {
    const name = random.pick(names.filter((one) => one !== 'startAlone' || seed % 3 === 0))
    const id = random.pick(ids)
    steps.push(`${name} ${id}`)
    await actions[name](id)
    await simulation.pass(random.pick([0, 300, 2_000, 4_000]))
    await probe()
  }

  // The operator can always go on, by doing what the nodes say.
  for (const id of alone) simulation.node(id).kill()
  for (let round = 0; round < RESCUE_ROUNDS_MAX; round++) {
    const linesBefore = simulation.transcript.lines.length
    actions.startAll()
    await simulation.pass(8_000)
    steps.push('rescue')
    await probe()

    const reports = []
    for (const id of ids)
      reports.push(simulation.node(id).isRunning ? await operator.problemsAt(id) : [operator.lastWordsOf(id)])
    if (reports.every((problems) => problems?.length === 0)) return writers.length
    steps.push(JSON.stringify(reports))
    await destroying(async () => {
      if (await operator.followFirstRemedy(reports.join())) return
      const advice = [...reports, ...simulation.transcript.lines.slice(linesBefore)].join()
      if (!/`sluice recover` on a surviving voter|No controller quorum/.test(advice)) return
      actions.killAll()
      for (const id of ids) if (await recoverIfPossible(id)) return
    })
  }
  throw new Error(`The advice did not lead to a healthy cluster:\n${steps.join('\n')}`)
}
