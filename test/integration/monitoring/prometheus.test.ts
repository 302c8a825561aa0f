/** The shipped dashboard and alert rules, against a real Prometheus and `promtool`. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { tryExecuteSync } from '../../support/processes.ts'
import { panelsOf, startScrapedCluster } from './scraped-cluster.ts'

const MONITORING = resolve(import.meta.dirname, '../../../monitoring')
const ALERTS = `${MONITORING}/alerts.yml`
const dashboard = JSON.parse(readFileSync(`${MONITORING}/grafana-dashboard.json`, 'utf8'))

let scraped: Awaited<ReturnType<typeof startScrapedCluster>>

function promtool(words: string[], input = '') {
  const { code, output } = tryExecuteSync(['promtool', ...words], { input })
  return { status: code, output }
}

beforeAll(async () => {
  scraped = await startScrapedCluster(undefined, [ALERTS])
})

afterAll(() => scraped?.close())

test('every query of the dashboard returns data', async () => {
  const variables = { job: 'sluice', instance: '.*', topic: '.*', __rate_interval: '1m' }
  const queries = panelsOf(dashboard, variables).flatMap((panel) => panel.queries)
  const ofVariables = dashboard.templating.list.flatMap(
    ({ query }) => /^label_values\((.*), \w+\)$/.exec(query)?.[1].replace('$job', 'sluice') ?? [],
  )
  expect([queries.length > 30, ofVariables.length]).toEqual([true, 3])
  expect(await scraped.queriesWithoutData([...queries, ...ofVariables, 'sum(up) == 3'])).toEqual([])
})

test('every metric that an alert uses exists, and Prometheus evaluates the rules', async () => {
  // This cluster has no Connect worker, whose metrics the other group uses.
  const rules = async () => (await scraped.api('rules')).groups.find(({ name }) => name === 'sluice').rules
  await expect
    .poll(async () => (await rules()).filter(({ health }) => health !== 'ok'), { timeout: 10_000 })
    .toEqual([])
  const names = (await rules()).flatMap(({ query }) => query.match(/\b(kafka|sluice)_\w+/g))
  // These series exist only for a corrupt range, a pause and a dead letter topic. `corrupt-only-replica.test.ts`,
  // `group-holds.test.ts` and `dead-letters.test.ts` scrape them.
  const occasional = [
    'sluice_log_corrupt_range_info',
    'sluice_group_paused_since_seconds',
    'sluice_dead_letters_retention_used_ratio',
  ]
  const permanent = names.filter((name) => !occasional.includes(name))
  expect(await scraped.queriesWithoutData(permanent)).toEqual([])
  expect((await rules()).filter(({ state }) => state === 'firing')).toEqual([])
})

test('each alert fires in its scenario', () => {
  const scenarios = resolve(import.meta.dirname, 'alert-scenarios.yml')
  expect(promtool(['check', 'rules', ALERTS])).toMatchObject({ status: 0 })
  expect(promtool(['test', 'rules', scenarios])).toEqual({
    status: 0,
    output: expect.stringContaining('SUCCESS'),
  })
  const alerts = Array.from(readFileSync(ALERTS, 'utf8').matchAll(/- alert: (\w+)/g), ([, name]) => name)
  expect(alerts.filter((name) => !readFileSync(scenarios, 'utf8').includes(name))).toEqual([])
})

test("promtool objects only to the style of names that are Kafka's or were released", async () => {
  const page = await (await fetch(`http://127.0.0.1:${scraped.metricsPorts[0]}/metrics`)).text()
  const { output } = promtool(['check', 'metrics'], page)
  expect(output.split('\n').filter((line) => line !== '' && !/^kafka_\w+ .*should/.test(line))).toEqual([])
})
