/** The operations on connectors behind the REST API. Those that take a `term` run on the leader. */

import { isDeepStrictEqual } from 'node:util'
import { sum } from '../../../admin-tools/partial-results.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Properties } from '../api/index.ts'
import { inspectConnector } from '../config/connector-config.ts'
import { HIDDEN, type Secrets } from '../config/secrets.ts'
import { secretsOf } from '../runtime/plugin-context.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import {
  configRecords,
  type RestartRequest,
  type StoredConnector,
  type TargetState,
} from '../storage/config-state.ts'
import { commitAgeMs, type ReportedFigures, type Skips, statusKeys } from '../storage/status-state.ts'
import { findConflict } from './claims.ts'
import { requireNoProblems, validateConnector } from './validation.ts'

function skipFigures(skips: readonly Skips[], showsErrors: boolean): ReportedFigures | undefined {
  const [newest] = skips.toSorted((a, b) => b.last_ms - a.last_ms)
  return (
    newest && {
      skipped_records: sum(skips.map(({ count }) => count)),
      last_skipped_ms: newest.last_ms,
      last_skipped: showsErrors ? newest.last : HIDDEN,
    }
  )
}

export class Connectors {
  readonly #worker: WorkerContext

  constructor(worker: WorkerContext) {
    this.#worker = worker
  }

  get(name: string): StoredConnector {
    const stored = this.#worker.configs.connectors.get(name)
    if (stored === undefined) throw new HttpError(404, `Connector ${name} not found`)
    return stored
  }

  typeOf({ properties }: StoredConnector): string {
    return (
      this.#worker.plugins.entry(properties['connector.class']?.trim() ?? '', 'connector')?.type ?? 'unknown'
    )
  }

  async info(stored: StoredConnector) {
    const { name, properties, tasks } = stored
    return {
      name,
      config: (await this.#secretsOf(properties)).hideAll(properties),
      tasks: tasks.map((_, task) => ({ connector: name, task })),
      type: this.typeOf(stored),
    }
  }

  async tasks({ name, properties, tasks }: StoredConnector) {
    const secrets = await this.#secretsOf(tasks[0] ?? properties)
    return tasks.map((config, task) => ({ id: { connector: name, task }, config: secrets.hideAll(config) }))
  }

  status(stored: StoredConnector, showsErrors = true) {
    const { name } = stored
    const statusOf = (key: string) => {
      const {
        state = 'UNASSIGNED',
        worker_id = '',
        trace,
        problems,
        figures,
        version = null,
      } = this.#worker.statuses.get(key) ?? {}
      const ageMs = commitAgeMs(this.#worker.statuses.get(key), this.#worker.world.clock.wallMs())
      const shown = showsErrors
        ? problems
        : problems?.map(({ kind }) => ({ kind, subject: HIDDEN, message: HIDDEN }))
      return {
        state,
        worker_id,
        ...(trace && showsErrors && { trace }),
        ...(shown && { problems: shown }),
        ...(figures && { figures }),
        ...(ageMs !== null && { last_commit_age_ms: ageMs }),
        version,
      }
    }
    const skips = [...this.#worker.statuses.skipsOf(name)]
    const skipsOf = (includes: (task: number) => boolean): ReportedFigures | undefined =>
      skipFigures(
        skips.flatMap(([task, one]) => (includes(task) ? one : [])),
        showsErrors,
      )
    const tasks = stored.tasks.map((_, id) => {
      const status = statusOf(statusKeys.task(name, id))
      return { id, ...status, figures: { ...status.figures, ...skipsOf((task) => task === id) } }
    })
    // A stopped connector has no tasks.
    const figures = skipsOf((task) => task >= tasks.length)
    const connector = { ...statusOf(statusKeys.connector(name)), ...(figures && { figures }) }
    return { name, connector, tasks, type: this.typeOf(stored) }
  }

  /** Puts back the stored passwords where `submitted` has them hidden. */
  async withPasswords(name: string, submitted: Properties): Promise<Properties> {
    const stored = this.#worker.configs.connectors.get(name)?.properties
    return stored === undefined ? submitted : (await this.#secretsOf(stored)).restore(submitted, stored)
  }

  /** Returns the connector and whether it is new. With an `initialState`, it must be new. */
  async put(term: AbortSignal, name: string, submitted: Properties, initialState?: TargetState) {
    const { configs, configLog } = this.#worker
    if ((submitted.name ?? name) !== name)
      throw new HttpError(
        400,
        `Connector name configuration (${submitted.name}) doesn't match connector name in the URL (${name})`,
      )
    const properties = await this.withPasswords(name, { ...submitted, name })
    const inspection = await validateConnector(this.#worker, properties)
    requireNoProblems(inspection)

    let isNew = false
    await configLog.write(term, () => {
      isNew = !configs.connectors.has(name)
      if (!isNew && initialState !== undefined) throw new HttpError(409, `Connector ${name} already exists`)
      // Another connector may have been stored during the validation.
      const conflict = inspection.config && findConflict(this.#worker, inspection.config.plugin, properties)
      if (conflict && !conflict.isStored)
        requireNoProblems({ problems: new Map([[conflict.key, conflict.message]]) })

      const state = isNew ? [configRecords.targetState(name, initialState ?? 'STARTED')] : []
      // Another config may accept a skipped record. If it does not, the sink halts there again, which loses nothing.
      const forgetsSkips =
        configs.skips.has(name) && !isDeepStrictEqual(configs.connectors.get(name)?.properties, properties)
      const skips = forgetsSkips ? [configRecords.skips(name, [])] : []
      return [...state, ...skips, configRecords.connector(name, properties)]
    })
    const info = await this.info(isNew ? { ...this.get(name), tasks: [] } : this.get(name))
    return { isNew, info }
  }

  async remove(term: AbortSignal, name: string): Promise<void> {
    const { configs, configLog, statusLog } = this.#worker
    let keys: string[] = []
    await configLog.write(term, () => {
      keys = [
        statusKeys.connector(name),
        ...this.get(name).tasks.map((_, task) => statusKeys.task(name, task)),
        ...[...this.#worker.statuses.skipsOf(name).keys()].map((task) => statusKeys.skips(name, task)),
        ...(this.#worker.statuses.verificationOf(name) ? [statusKeys.verification(name)] : []),
      ]
      return configs.deletionOf(name)
    })
    await statusLog.append(keys.map((key) => ({ key, value: null })))
    await this.resetTopics(name)
  }

  async setTargetState(term: AbortSignal, name: string, state: TargetState): Promise<void> {
    await this.#worker.configLog.write(term, () => {
      this.get(name)
      return [
        ...(state === 'STOPPED' ? configRecords.tasks(name, []) : []),
        configRecords.targetState(name, state),
      ]
    })
  }

  /** Returns the status, with what will restart marked. */
  async restart(term: AbortSignal, request: RestartRequest) {
    const stored = this.get(request.connector)
    if (request.task !== undefined && !(request.task in stored.tasks))
      throw new HttpError(404, `Unknown task: ${stored.name}-${request.task}`)
    const status = this.status(stored)
    await this.#worker.configLog.write(term, () => [configRecords.restart(request)])
    const mark = <Own extends { state: string }>(own: Own): Own =>
      request.onlyFailed && own.state !== 'FAILED' ? own : { ...own, state: 'RESTARTING', trace: undefined }
    return {
      ...status,
      connector: mark(status.connector),
      tasks: request.includeTasks ? status.tasks.map(mark) : status.tasks,
    }
  }

  async resetTopics(name: string): Promise<void> {
    const { statuses, statusLog } = this.#worker
    await statusLog.append(
      [...statuses.topicsOf(name)].map((topic) => ({ key: statusKeys.topic(name, topic), value: null })),
    )
  }

  async #secretsOf(properties: Properties): Promise<Secrets> {
    return secretsOf(await inspectConnector(properties, this.#worker))
  }
}
