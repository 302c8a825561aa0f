/** The configs of topics, brokers and groups. */

import { fetchAllConfigs } from '../../../admin-tools/all-configs.ts'
import { describeConfigLosses } from '../../../admin-tools/impact/config-losses.ts'
import { withCounter } from '../../../admin-tools/impact/record-counter.ts'
import { resolveUnit, withoutUnits } from '../../../common/config/units.ts'
import type { AddEndpoint } from './router.ts'
import { editIfUnchanged } from './submissions.ts'

export function addConfigRoutes(add: AddEndpoint): void {
  add('configs', async ({ session, input }) =>
    Object.entries(await fetchAllConfigs(session.cluster, input)).map(([name, config]) => ({
      name,
      ...config,
    })),
  )
  add('configs/losses', async ({ session, input: { type, name, config, value } }) => {
    // No config of a group deletes records.
    if (type === 'group') return []
    return await withCounter(session.cluster, (counter) =>
      describeConfigLosses(counter, { type, name }, [
        value === undefined
          ? { kind: 'delete', name: config }
          : { kind: 'set', name: config, value: resolveUnit(config, value) },
      ]),
    )
  })
  add('configs/alter', ({ admin, session, input: { type, name, config, value, seen } }) => {
    const change = value === null ? { delete: [config] } : { set: withoutUnits({ [config]: value }) }
    return editIfUnchanged({
      object: `The config ${config} of ${type} ${name}`,
      seen,
      read: async () => (await fetchAllConfigs(session.cluster, { type, name }))[config]?.value ?? null,
      write: () => admin.alterConfigs([{ type, name, ...change }]),
    })
  })
}
