/** Passes one record through a sink's converters and transforms. The caller supplies it, so the worker lends no right to read. */
import type { ConsumerRecord } from '../../../client/index.ts'
import { abortable } from '../../../client/internal.ts'
import { messageOf } from '../../../common/errors.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Properties } from '../api/index.ts'
import { scrub } from '../config/secrets.ts'
import { Pipeline } from '../runtime/pipeline.ts'
import { loadConfig } from '../runtime/plugin-context.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import type { Connectors } from './connectors.ts'
import type { Router } from './router.ts'
import { newConfig } from './schemas.ts'

const TIMEOUT_MS = 20_000
const CONFIG_OF_STAGE: Readonly<Record<string, string>> = {
  KEY_CONVERTER: 'key.converter',
  VALUE_CONVERTER: 'value.converter',
  HEADER_CONVERTER: 'header.converter',
}

const bytes = s.nullable(s.described('Base64.', s.string))
const trialRecord = s.object({
  topic: s.string,
  partition: s.natural,
  offset: s.natural,
  timestampMs: s.integer,
  key: bytes,
  value: bytes,
  headers: s.array(s.object({ key: s.string, value: bytes })),
})
const problem = s.object({ key: s.string, message: s.string })

function decodeRecord(record: s.Infer<typeof trialRecord>): ConsumerRecord {
  const decode = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text, 'base64'))
  const headers = record.headers.map(({ key, value }) => ({ key, value: decode(value) }))
  return { ...record, leaderEpoch: -1, key: decode(record.key), value: decode(record.value), headers }
}

async function tryRecord(
  worker: WorkerContext,
  properties: Properties,
  record: ConsumerRecord,
): Promise<s.Infer<typeof problem>[]> {
  const secrets: string[] = []
  const refuse = (error: unknown): never => {
    throw new HttpError(400, scrub(messageOf(error), secrets))
  }
  const config = await loadConfig(worker, properties, { secrets }, false).catch(refuse)
  if (config.plugin.type !== 'sink') throw new HttpError(400, 'Only a sink connector reads records.')

  const pipeline = await Pipeline.open(config, worker.world, worker.log).catch(refuse)
  try {
    await abortable(
      Promise.resolve(pipeline.decode(record, undefined)),
      timeoutSignal(worker.world.clock, TIMEOUT_MS),
    )
    return []
  } catch (error) {
    return [
      {
        key: CONFIG_OF_STAGE[pipeline.step.stage] ?? 'transforms',
        message: scrub(messageOf(error), secrets),
      },
    ]
  } finally {
    pipeline.close()
  }
}

export function addRecordTrialRoute({ reads }: Router, connectors: Connectors, worker: WorkerContext): void {
  // A converter logs in to the registry that the config names.
  reads.requiring('cluster:ALTER').add(
    'PUT /connector-plugins/:name/config/try',
    {
      id: 'tryRecord',
      summary: "Pass a record through a sink's converters and transforms",
      body: s.object({ config: newConfig, record: trialRecord }),
      response: s.object({ problems: s.array(problem) }),
    },
    async ({ params, body }) => {
      const submitted: Properties = { 'connector.class': params.name, ...body.config }
      const properties = await connectors.withPasswords(submitted.name ?? '', submitted)
      return { problems: await tryRecord(worker, properties, decodeRecord(body.record)) }
    },
  )
}
