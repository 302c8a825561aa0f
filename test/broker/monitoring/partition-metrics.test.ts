import { expect, it } from 'vitest'
import { collectStrays } from '../../../src/broker/monitoring/partition-metrics.ts'
import { Scrape } from '../../../src/runtime/metrics/metrics.ts'
import { ManagedWorld } from '../../storage/support/managed-world.ts'
import { valuesBySeries } from '../support/metric-values.ts'

it('counts stray directories until the operator deletes them', async () => {
  const world = await ManagedWorld.started()
  const count = () => {
    const scrape = new Scrape([], 10)
    collectStrays(scrape, world.disk, world.manager.directories)
    return valuesBySeries(scrape.families).get('sluice_log_directory_stray_logs{index="0"}')
  }
  const [stray, deleted] = [world.create(0), world.create(1), world.create(2)]
  expect(count()).toBe(0)
  world.manager.remove(stray, 'stray')
  world.manager.remove(deleted, 'delete')
  world.settle()
  expect(count()).toBe(1)
  world.disk.removeDirectory(stray.state.dir)
  expect(count()).toBe(0)
})
