/** `/config`, `/mode` and `/contexts`. */

import * as s from '../../common/http/api/schema.ts'
import { callerOf } from '../../common/http/caller.ts'
import { decideConfig, decideConfigDeletion, decideMode, decideModeDeletion } from '../decide/settings.ts'
import { registryError } from '../errors.ts'
import { registryLimits } from '../limits.ts'
import type { Scope } from '../settings.ts'
import type { ConfigValue, JsonObject } from '../store/records.ts'
import type { Subject } from '../subject.ts'
import { pageOf, type RouteContext } from './route-context.ts'
import { config, configChanges, mode, modeChange, page, scope } from './shapes.ts'

/** They change which schemas are accepted or what is stored, so they are refused and not ignored. */
const UNSUPPORTED_FIELDS = [
  'compatibilityGroup',
  'defaultMetadata',
  'overrideMetadata',
  'defaultRuleSet',
  'overrideRuleSet',
]

/** Each route exists for the whole registry, and for a subject or context. */
const LEVELS = [
  { suffix: '', name: 'Global', read: 'login', write: 'cluster:ALTER' },
  { suffix: '/:subject', name: 'Subject', read: 'subject:read', write: 'subject:write' },
] as const

type Level = (typeof LEVELS)[number]

const params = { subject: scope }
const query = { defaultToGlobal: s.flag }

function scopeOf({ subject }: { readonly subject: Subject }): Scope {
  return subject.qualified === '' ? null : subject
}

function checkedChanges(body: s.Infer<typeof configChanges>, sent: JsonObject): ConfigValue {
  const invalid = (message: string): Error => registryError('invalidConfig', message)
  const unsupported = UNSUPPORTED_FIELDS.find((name) => (sent[name] ?? null) !== null)
  if (unsupported !== undefined) throw invalid(`${unsupported} is not supported.`)
  if ((body.alias ?? '').length > registryLimits.subjectLengthMax) throw invalid('alias must be a subject.')
  if (Object.keys(body).length === 0)
    throw invalid('Set compatibility, compatibilityPolicy, normalize, validateNewSchemas or alias.')

  const { compatibilityLevel, compatibility = compatibilityLevel, ...others } = body
  return { ...(compatibility && { compatibilityLevel: compatibility }), ...others }
}

function addConfigRoutes(
  { view, store, routes, current }: RouteContext,
  { suffix, name, read, write }: Level,
): void {
  current
    .requiring(read)
    .add(
      `GET /config${suffix}`,
      { id: `get${name}Config`, summary: 'Get a config', params, query, response: config },
      ({ params, query }) => {
        const scope = scopeOf(params)
        if (scope === null || query.defaultToGlobal) return view.settings.config(scope)

        const own = view.state.configs.get(scope.qualified)
        if (own !== undefined) return own
        throw registryError(
          'configNotFound',
          `Subject '${scope.qualified}' does not have subject-level compatibility configured`,
        )
      },
    )
  routes.requiring(write).add(
    `PUT /config${suffix}`,
    {
      id: `set${name}Config`,
      summary: 'Change a config',
      params,
      body: configChanges,
      response: configChanges,
    },
    async ({ params, body, request }) => {
      const changes = checkedChanges(body, request.body as JsonObject)
      // It would lead the writers of a topic to another topic's subject.
      if (body.alias) await callerOf(request).rights.requireOnCluster('ALTER', 'set an alias')
      const { compatibilityLevel, compatibility = compatibilityLevel, ...others } = body
      return await store.write(request, () => ({
        ...decideConfig(view, scopeOf(params), changes),
        result: { compatibility, ...others },
      }))
    },
  )
  routes
    .requiring(write)
    .add(
      `DELETE /config${suffix}`,
      { id: `delete${name}Config`, summary: 'Delete a config', params, response: config },
      ({ params, request }) => store.write(request, () => decideConfigDeletion(view, scopeOf(params))),
    )
}

function addModeRoutes(context: RouteContext, { suffix, name, read }: Level, isMutable: boolean): void {
  const { view, store, current } = context
  // In IMPORT mode, a caller chooses ids, which all subjects share.
  const changing = context.routes.requiring('cluster:ALTER').around((_call, next) => {
    if (isMutable) return next({})
    throw registryError('notPermitted', 'Mode changes are not allowed, because mode.mutability is false.')
  })

  current
    .requiring(read)
    .add(
      `GET /mode${suffix}`,
      { id: `get${name}Mode`, summary: 'Get a mode', params, query, response: mode },
      ({ params, query }) => {
        const scope = scopeOf(params)
        if (scope === null || query.defaultToGlobal) return { mode: view.settings.mode(scope) }

        const own = view.state.modes.get(scope.qualified)
        if (own !== undefined) return { mode: own }
        throw registryError(
          'modeNotFound',
          `Subject '${scope.qualified}' does not have subject-level mode configured`,
        )
      },
    )
  changing.add(
    `PUT /mode${suffix}`,
    {
      id: `set${name}Mode`,
      summary: 'Change a mode',
      params,
      query: { force: s.flag },
      body: modeChange,
      response: mode,
    },
    ({ params, query, body, request }) =>
      store.write(request, () => ({
        ...decideMode(view, scopeOf(params), body.mode, query.force),
        result: body,
      })),
  )
  changing.add(
    `DELETE /mode${suffix}`,
    { id: `delete${name}Mode`, summary: 'Delete a mode', params, response: mode },
    ({ params, request }) =>
      store.write(request, () => {
        const { records, result } = decideModeDeletion(view, scopeOf(params))
        return { records, result: { mode: result } }
      }),
  )
}

export function addSettingsRoutes(context: RouteContext, isModeMutable: boolean): void {
  for (const level of LEVELS) {
    addConfigRoutes(context, level)
    addModeRoutes(context, level, isModeMutable)
  }
  context.current
    .requiring('login')
    .add(
      'GET /contexts',
      { id: 'listContexts', summary: 'List contexts', query: page, response: s.array(s.string) },
      ({ query }) => pageOf(query, context.view.state.contexts),
    )
}
