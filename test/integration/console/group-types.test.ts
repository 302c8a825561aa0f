/** The console's pages for share groups and streams groups. */
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { joinStreamsGroup } from '../../client/share/streams-member.ts'
import { spawnService } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const eventually = (read) => expect.poll(read, { timeout: 30_000, interval: 100 })

it('shows, resets and deletes a share group, and shows the tasks of a streams group', async () => {
  await using cluster = await startCluster({
    topics: ['jobs'],
    records: { jobs: ['a', 'b', 'c', 'd', 'e'] },
    configs: { 'group.streams.initial.rebalance.delay.ms': 0 },
  })
  await using service = await spawnService('console', cluster.bootstrap)
  await using browser = await launchBrowser()
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const consumer = client.shareConsumer({ groupId: 'workers', topics: ['jobs'], offsetReset: 'earliest' })
  const jobs = await consumer.poll()
  await Promise.all([jobs[0].accept(), jobs[3].accept()])
  await joinStreamsGroup(cluster.bootstrap[0], 'counter', 'jobs')

  const visit = await Visit.open(browser, service.url)
  await visit.click('Groups')
  await eventually(() => visit.cells('Groups')).toEqual([
    ['counter', 'Stable', 'streams', 'jobs', '1', '5', expect.any(String)],
    ['workers', 'Stable', 'share', 'jobs', '1', '3', expect.any(String)],
  ])
  await visit.click('counter')
  await visit.click('Members')
  await eventually(async () => (await visit.cells('Members'))[0]?.slice(3, 5)).toEqual(['jobs: 0', '0_0'])

  await visit.goTo('/groups/workers')
  await visit.see('Start offset')
  await eventually(() => visit.cells('Offsets')).toEqual([['jobs', '0', '1', '5', '3', expect.any(String)]])
  expect(await visit.page.locator('.tabs a').allInnerTexts()).toEqual(['Lag', 'Members', 'Configs'])
  await visit.click('Reset offsets')
  await visit.see('stop its consumers first')
  await visit.see('also if it was accepted')
  expect(await visit.violations()).toEqual([])
  await consumer.close()
  await eventually(() => visit.cells('Preview')).toEqual([['jobs', '0', '1', '0', 'Repeats 1']])
  for (const problem of visit.takeProblems()) expect(problem).toMatch(/409 .*reset-plan/)
  await visit.submit('Reset offsets', 'Reset 1 offset')
  expect(await client.admin.listShareGroupOffsets('workers')).toMatchObject([{ startOffset: 0, lag: 5 }])
  await visit.click('Delete group')
  await visit.see('delivery counts are lost')
  await visit.submit('Delete', 'Deleted group')
  expect(await client.admin.listGroups({ type: 'share' })).toEqual([])
  expect(visit.takeProblems()).toEqual([])
})
