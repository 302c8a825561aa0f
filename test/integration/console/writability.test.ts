/** A topic without a spare replica in Chromium, before and while a broker is down. */
import { it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

it('warns of the topic, and then shows it as not writable', { timeout: 120_000 }, async () => {
  await using cluster = await startCluster({ nodes: 3, topics: ['three'] })
  await using service = await startConsole(serviceContext(cluster, {}))
  await using browser = await launchBrowser()
  await using visit = await Visit.open(browser, service.url)

  await visit.goTo('/topics')
  await visit.click('Create topic')
  await visit.fill({ Name: 'strict', Partitions: '2', Configs: 'min.insync.replicas=3' })
  await visit.submit('Create', 'Created topic strict')
  await visit.see('to strict stop whenever a replica restarts')
  await visit.goTo('/brokers')
  await visit.see('yes, but writes to strict stop')

  await cluster.kill(3)
  await visit.goTo('/')
  await visit.see('Not writable with acks=all: 2 of 2 partitions.')
  await visit.click('strict')
  await visit.see('2 not writable')
  await visit.goTo('/topics')
  for (const hasText of ['strict2 not writable', 'three1 under-replicated'])
    await visit.rows('Topics').filter({ hasText }).waitFor()
})
