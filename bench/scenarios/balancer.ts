/** Measures the time of a plan for 100 brokers, ten of them new, and 100,000 partitions, and its longest single step. */
import { broker, deviation, GB, planner, roundRobin } from '../../test/coordination/balancer/clusters.ts'
import { Random } from '../../test/coordination/random.ts'

const random = new Random(1)
const brokers = Array.from({ length: 100 }, (_, index) => broker(index + 1, { rack: `rack-${index % 5}` }))
const partitions = roundRobin(100_000, 90, 3, () => ({
  sizeBytes: Math.floor(random.next() ** 4 * 10 * GB),
  bytesInPerSecond: random.next() ** 8 * 1e6,
}))
for (let round = 0; round < 3; round++) {
  const work = planner(brokers, partitions)
  const startedMs = performance.now()
  let [longestMs, step] = [0, { done: false }]
  while (!step.done) {
    const beforeMs = performance.now()
    step = work.next()
    longestMs = Math.max(longestMs, performance.now() - beforeMs)
  }
  const elapsedMs = performance.now() - startedMs
  const { moves, brokers: shares } = step.value
  const necessary = shares.reduce((sum, { before }) => sum + before.bytes, 0) / 10
  const copied = moves.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  const percent = (load) => `${(100 * deviation(shares.map(({ after }) => after[load]))).toFixed(1)} %`
  console.log(
    `${Math.round(elapsedMs)} ms, longest step ${Math.round(longestMs)} ms; copies ${(copied / necessary).toFixed(2)} times the necessary bytes; ` +
      `from the mean: replicas ${percent('replicas')}, bytes ${percent('bytes')}`,
  )
}
