/** The console on Apache Kafka, without a login or a registry. It is skipped without Maven. */
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { spawnService } from '../../services/support.ts'
import { hasMaven, startKafka } from '../client-kafka.ts'
import { launchBrowser, Visit } from './browser.ts'

it.skipIf(!hasMaven)(
  'works on Apache Kafka, and hides what only Sluice offers',
  { timeout: 240_000 },
  async ({ onTestFinished }) => {
    const kafka = await startKafka({})
    onTestFinished(() => kafka.close())
    await using service = await spawnService('console', kafka.bootstrap)
    await using browser = await launchBrowser()
    await using client = new Client({ bootstrap: kafka.bootstrap, retryMs: 90_000 })
    await client.admin.createTopics([{ name: 'first' }])
    const visit = await Visit.open(browser, service.url)
    const texts = (selector: string) => visit.page.locator(selector).allInnerTexts()
    await visit.see('Every broker is up')
    await visit.rows('Quorum members').getByText('leader').waitFor()
    await visit.click('Topics')
    await visit.click('Create topic')
    await visit.fill({ Name: 'orders' })
    await visit.submit('Create', 'Created topic orders')
    await visit.click('Produce')
    await visit.fill({ Value: '{"total":5}' })
    await visit.submit('Produce', 'Produced offset 0')
    await visit.goTo('/topics/orders?filter=value.total==5')
    await visit.see('1 record · 1 scanned')
    expect(await texts('.tabs a')).toEqual(['Records', 'Partitions', 'Groups', 'Configs'])
    expect((await texts('.sidebar nav a')).join()).toBe(
      'Overview,Brokers,Replicas,Topics,Groups,Users,ACLs,Quotas,Transactions',
    )
    await client.admin.alterGroupOffsets('readers', [{ topic: 'orders', partition: 0, offset: 1 }])
    await visit.goTo('/groups/readers')
    await visit.click('Reset offsets')
    await visit.see('Repeats 1')
    await visit.submit('Reset offsets', 'Reset 1 offset')
    expect(await texts('.tabs a')).toEqual(['Lag', 'Members', 'Configs'])
    await visit.click('Configs')
    await visit.see('consumer.session.timeout.ms')
    await visit.goTo('/topics/orders/configs')
    await visit.see('retention.ms')
    expect(await visit.page.getByText('delivery.delay.ms').count()).toBe(0)
    for (const [path, text] of [
      ['/brokers/1', 'static broker'],
      ['/users', 'No SCRAM users'],
      ['/quotas', 'No quotas'],
      ['/transactions', 'No open transactions'],
      ['/replicas', 'orders'],
    ]) {
      await visit.goTo(path)
      await visit.see(text)
    }
    expect(await visit.heading('Balancer').count()).toBe(0)
    expect(visit.takeProblems()).toEqual([])
    await visit.click('ACLs')
    await visit.see('This cluster does not offer this')
  },
)
