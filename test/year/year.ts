/** One seeded year in four equal quarters: four weeks of work and churn, and then two months in which no client does anything. */
import { expect } from 'vitest'
import { startApplications } from './applications.ts'
import { churnOf } from './churn.ts'
import { Counts, QUARTER_DAYS } from './counts.ts'
import { DAY_MS, deploy } from './deployment.ts'

const BUSY_DAYS = 28
/** The time for what becomes due in a day. */
const SETTLE_MS = 300

/** The operator's tasks, by the day of the quarter. The first node and the services are never restarted, which would hide their leaks. */
function operatorTasks({ virtual, certificates, startConnect }, { client, pauseSink }) {
  const [, second, third] = virtual.simulation().nodes
  const usageRetention = { type: 'topic', name: '__sluice_usage', set: { 'retention.ms': 30 * DAY_MS } }
  let worker = null
  let resumeSink = null

  return {
    0: () => resumeSink?.(),
    3: () => certificates.addAuthority(),
    6: async () => {
      await virtual.run(second.stop())
      await virtual.run(second.start())
    },
    10: () => certificates.renew(),
    12: async () => {
      worker = await startConnect('second-worker')
    },
    17: () => certificates.removeOldAuthorities(),
    20: async () => {
      third.kill()
      await virtual.run(third.start())
    },
    24: async () => {
      await worker.close()
      worker.discard()
      worker = null
    },
    // The default is longer than the year.
    27: () => virtual.run(client.admin.alterConfigs([usageRetention])),
    [BUSY_DAYS]: async () => {
      resumeSink = await pauseSink()
    },
  }
}

/** Returns the counts that do not level off. Throws if an action fails, a record is lost or repeated, or an error is logged. */
export async function runYear(seed: number): Promise<string[]> {
  await using deployment = await deploy(seed)
  const { virtual, calendar } = deployment
  const applications = await startApplications(deployment)
  const { daily, weekly } = churnOf(deployment, applications)
  const tasks = operatorTasks(deployment, applications)
  const random = virtual.simulation().random.stream('year')
  const counts = new Counts()

  async function work(day: number) {
    const dayOfQuarter = day % QUARTER_DAYS
    await tasks[dayOfQuarter]?.()
    if (dayOfQuarter >= BUSY_DAYS) return
    await applications.order(2 + random.below(6))
    await applications.untilProcessed()
    const churn = [...daily, ...weekly.filter((_, index) => index === dayOfQuarter % 7)]
    await virtual.run(Promise.all(churn.map((run) => run(`${run.name}-${day}`))))
  }

  async function endDay(day: number) {
    calendar.skip(DAY_MS)
    await virtual.pass(SETTLE_MS)
    const quarter = Math.floor(day / QUARTER_DAYS)
    const lines = deployment.takeLogLines()
    expect(lines.filter((line) => line.includes(' error: '))).toEqual([])
    await counts.addDay(quarter, deployment, lines)
    if (day % QUARTER_DAYS === QUARTER_DAYS - 1) await counts.addCensus(quarter, deployment)
  }

  // What a service first does a minute after its start would otherwise wait for months.
  await virtual.pass(60_000)
  let day = 0
  try {
    for (; day < 4 * QUARTER_DAYS; day++) {
      await work(day)
      await endDay(day)
    }
    await work(day)
  } catch (error) {
    throw new Error(`Day ${day} failed. Its log:\n${deployment.takeLogLines().join('\n')}`, { cause: error })
  }
  return counts.growing()
}
