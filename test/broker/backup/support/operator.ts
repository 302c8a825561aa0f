/** What an operator and a producer do to single nodes of a stage, whichever history each node has. */
import { recover } from '../../../../src/broker/node/offline/recover.ts'
import { healthProblems } from '../../../../src/client/admin/cluster/health.ts'
import { describeHealth } from '../../../../src/protocol/extensions/describe-health.ts'
import { produce } from '../../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import { withTimeout } from '../../../../src/runtime/scheduling/waiting.ts'
import { contentOf } from '../../../../src/simulation/observers/replica-tracker.ts'
import { CLIENT_PORT, CONTROLLER_PORT, DATA } from '../../../../src/simulation/simulated-node.ts'

/** The version before topic ids, which differ between histories. */
const PRODUCE_VERSION = 12
const REMEDY = /To continue with the data of [^.]*\./

const idsIn = (text: string): number[] => text.split(', ').map(Number)

function* filesIn(disk, path: string): Generator<Buffer> {
  for (const { name, kind } of disk.list(path))
    if (kind === 'directory') yield* filesIn(disk, `${path}/${name}`)
    else if (name.endsWith('.log') || name === 'sluice-journal') yield contentOf(disk, `${path}/${name}`)
}

/** With these topic configs, `write` shows what one node accepts, whatever its followers do. */
export const LEADER_ACKS = { 'leader.acks.enable': 'true' }

export function operatorOf(stage) {
  const { simulation, cluster, clock, run } = stage
  const nodeOf = (id: number) => simulation.node(id)

  /** Null if the node does not respond. */
  async function request(id: number, api, body, options = {}) {
    const lane = cluster.lane()
    const send = async () => {
      const connection = await lane.connectionTo({ host: nodeOf(id).host, port: CLIENT_PORT })
      return await connection.request(api, body, options)
    }
    const response = await withTimeout(clock, 1_000, send(), () => new Error('no response')).catch(() => null)
    await lane.close()
    return response
  }

  const operator = {
    /** Whether the node itself acknowledges a record for `orders-0`. */
    async write(id: number, value: string, acks = 1): Promise<boolean> {
      const records = buildBatch([
        { key: null, value: Buffer.from(value), timestampMs: Math.floor(clock.wallMs()) },
      ])
      const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
      const response = await request(
        id,
        produce,
        { acks, timeoutMs: 500, topicData },
        { versionMax: PRODUCE_VERSION },
      )
      return response?.responses[0].partitionResponses[0].errorCode === 0
    },

    /** By the node's own report. Null if it does not serve. */
    async problemsAt(id: number): Promise<string[] | null> {
      const health = await run(request(id, describeHealth, {}))
      return health && healthProblems(health)
    },

    /** The error with which the node last ended. */
    lastWordsOf: (id: number): string =>
      simulation.transcript.lines.findLast((line) =>
        new RegExp(`node-${id}\\b.* error Node (halted|failed to start)`).test(line),
      ) ?? '',

    /** The id in `meta.properties`, or null. */
    historyOf: (id: number): string | null =>
      /history=([\w-]+)/.exec(String(contentOf(nodeOf(id).disk, `${DATA}/meta.properties`) ?? ''))?.[1] ??
      null,

    /** The text of all logs on all disks, including stray ones. */
    storedText: (): string =>
      simulation.nodes
        .flatMap(({ disk }) => [...filesIn(disk, DATA)].map((file) => file.toString('latin1')))
        .join(),

    /** Does not wait, because a node may need others to come up. */
    start(...ids: number[]): void {
      for (const id of ids) if (!nodeOf(id).isRunning) void nodeOf(id).start()
    },

    /** From its next start on, the node has only these voters in its config. */
    configureVoters(id: number, voters: readonly number[]): void {
      const listed = voters.map((voter) => `${voter}@${nodeOf(voter).host}:${CONTROLLER_PORT}`)
      nodeOf(id).ownSettings = { 'controller.quorum.voters': listed.join() }
    },

    recover(id: number, keep: readonly number[] = []) {
      nodeOf(id).kill()
      return run(nodeOf(id).offline((world) => recover(world, { directories: [DATA], keep, execute: true })))
    },

    /** Empties the node's disk first. */
    async restore(id: number, choice = {}): Promise<void> {
      nodeOf(id).wipe()
      const plan = await run((await stage.bucketOn(id)).plan(choice, { directory: DATA, nodeId: id }))
      await run(plan.execute(() => {}))
    },

    /** Does what the first remedy in `text` says. Returns false if there is none. */
    async followFirstRemedy(text: string): Promise<boolean> {
      const [remedy] = REMEDY.exec(text) ?? []
      if (remedy === undefined) return false

      const [, moved] =
        /: stop nodes? ([\d, ]+), move the data/.exec(remedy) ?? /of nodes? ([\d, ]+) away/.exec(remedy)
      const [, survivor] = /`sluice recover --data-dir DIR` on node (\d+)/.exec(remedy) ?? []
      if (remedy.includes('stop all nodes')) for (const node of simulation.nodes) node.kill()
      for (const id of idsIn(moved)) nodeOf(id).wipe()
      if (survivor !== undefined) await operator.recover(Number(survivor))
      operator.start(...(survivor === undefined ? idsIn(moved) : simulation.nodes.map(({ id }) => id)))
      return true
    },

    async untilHealthy(): Promise<void> {
      await stage.until(async () => {
        for (const { id } of simulation.nodes) {
          const problems = await operator.problemsAt(id)
          if (problems?.length !== 0) throw new Error(`node ${id}: ${problems ?? operator.lastWordsOf(id)}`)
        }
      })
    },
  }
  return operator
}
