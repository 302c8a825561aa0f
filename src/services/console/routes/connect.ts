/** Connectors and plugins. Connect sees only the console, so the rights that it asks of its callers are checked here. */

import { connectorPath } from '../../../admin-tools/connect-client.ts'
import { planSinkSkip } from '../../../admin-tools/connector-skip.ts'
import { topicsIn, type VerificationReport } from '../../../admin-tools/connector-verification.ts'
import { describeConnectorDeletion } from '../../../admin-tools/impact/losses.ts'
import { HttpError } from '../../common/http/errors.ts'
import { printExactJson } from '../../connect/console-entry.ts'
import { firstTopicOf } from '../api/constants.ts'
import type { CallConnect } from '../connect/connect-client.ts'
import { type Connectors, untried } from '../connect/connectors.ts'
import { suggestConverters } from '../connect/converter-suggestions.ts'
import { readSample } from '../connect/sample-record.ts'
import type { Router } from './router.ts'
import { editIfUnchanged } from './submissions.ts'

/** A report quotes keys, so it needs the right to read the connector's topics. */
function addVerificationRoutes(router: Router, call: CallConnect): void {
  const manage = router.requiring('cluster:ALTER')
  const pathOf = (name: string): string => connectorPath(name, '/verification')
  const fetchTopics = async (name: string): Promise<string[]> =>
    (await call<Record<string, { topics: string[] }>>('GET', connectorPath(name, '/topics')))[name]?.topics ??
    []

  manage('connector/verification', async ({ input: { name }, session }) => {
    router.refuseIfMasked("A connector's verification")
    const report = await call<VerificationReport>('GET', pathOf(name)).catch(async (error: unknown) => {
      if (!(error instanceof HttpError) || error.status !== 404) throw error
      // This fails too if the connector does not exist.
      await call('GET', connectorPath(name, '/status'))
      return null
    })
    const topics = [...(await fetchTopics(name)), ...(report === null ? [] : topicsIn(report))]
    await session.rights.requireOnTopics('READ', topics, `verify connector ${name}`)
    return report
  })
  manage('connector/verify', async ({ input: { name, repair }, session }) => {
    await session.rights.requireOnTopics('READ', await fetchTopics(name), `verify connector ${name}`)
    await call('POST', pathOf(name), { repair })
  })
  manage(
    'connector/cancel-verification',
    async ({ input }) => void (await call('DELETE', pathOf(input.name))),
  )
}

function addSampleRoutes(router: Router, connectors: Connectors): void {
  const manage = router.requiring('cluster:ALTER')
  const { masks, registry } = router.cluster

  manage('connector/converters', async ({ input, session }) => {
    const { record } = await readSample(session, input.topic, masks)
    return record === null ? {} : await suggestConverters(record, registry)
  })
  manage('connector/try', async ({ input: { name, config }, session }) => {
    const topic = firstTopicOf(config)
    if (topic === '') return untried('That needs a sink that lists its topics.')
    const sample = await readSample(session, topic, masks)
    return sample.record === null
      ? untried(sample.reason)
      : await connectors.tryRecord(name, config, sample.record)
  })
}

export function addConnectRoutes(router: Router, call: CallConnect, connectors: Connectors): void {
  const read = router.requiring('cluster:DESCRIBE_CONFIGS')
  const manage = router.requiring('cluster:ALTER')
  const send = async (method: Parameters<CallConnect>[0], name: string, part?: string): Promise<void> =>
    void (await call(method, connectorPath(name, part)))

  read('connectors', () => connectors.list())
  // Traces and offsets can quote data.
  read('connector', async ({ input, session }) =>
    connectors.describe(input.name, await router.maySeeRecords(session)),
  )
  manage('connector/offsets', async ({ input }) => {
    router.refuseIfMasked("A connector's offsets")
    type Offsets = { offsets: { partition: object; offset: object }[] }
    const { offsets } = await call<Offsets>('GET', connectorPath(input.name, '/offsets'))
    return offsets.map(({ partition, offset }) => ({
      partition: printExactJson(partition),
      offset: printExactJson(offset),
    }))
  })
  read('plugins', async () => {
    type Plugin = { class: string; type: string; version?: string }
    const plugins = await call<Plugin[]>('GET', '/connector-plugins?connectorsOnly=false')
    return plugins.map(({ class: name, type, version = null }) => ({ name, type, version }))
  })
  read('plugin', ({ input }) => connectors.describePlugin(input.name))

  manage('connector/keys', ({ input }) => connectors.keysFor(input.config))
  manage('connector/validate', ({ input }) => connectors.validate(input.name, input.config))
  manage('connector/create', ({ input }) => {
    router.refuseIfMasked('A new connector')
    return connectors.create(input.name, input.config)
  })
  manage('connector/update', ({ input }) => {
    router.refuseIfMasked('A changed connector')
    return editIfUnchanged({
      object: `Connector ${input.name}`,
      seen: input.seen,
      read: async () => (await connectors.describe(input.name, false)).config,
      write: () => connectors.update(input.name, input.config),
    })
  })
  manage('connector/pause', ({ input }) => send('PUT', input.name, '/pause'))
  manage('connector/resume', ({ input }) => send('PUT', input.name, '/resume'))
  manage('connector/stop', ({ input }) => send('PUT', input.name, '/stop'))
  manage('connector/restart', ({ input }) =>
    send('POST', input.name, `/restart?includeTasks=true&onlyFailed=${input.onlyFailed}`),
  )
  manage('connector/restart-task', ({ input }) => send('POST', input.name, `/tasks/${input.task}/restart`))
  manage('connector/skip-losses', async ({ input }) => (await planSinkSkip(call, input.name, input)).losses)
  manage('connector/skip', async ({ input }) => (await planSinkSkip(call, input.name, input)).execute())
  manage('connector/reset-offsets', ({ input }) => send('DELETE', input.name, '/offsets'))
  read('connector/losses', async ({ input: { name } }) =>
    describeConnectorDeletion(name, (await connectors.describe(name, false)).config),
  )
  manage('connector/delete', ({ input }) => send('DELETE', input.name))
  addVerificationRoutes(router, call)
  addSampleRoutes(router, connectors)
}
