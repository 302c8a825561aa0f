/** Calls the console's API, and keeps the session. */

import { keepPreviousData, QueryClient, type UseQueryResult, useQuery } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import {
  type Ability,
  type AbilityScope,
  CSRF_HEADER,
  STALE_CSRF_TOKEN,
  SUBMISSION_HEADER,
} from '../../api/constants.ts'
import type { Commands, LoginInput, Queries } from '../../api/endpoints.ts'
import type { Reading } from '../../api/readings.ts'
import type { Feature, HealthView, SessionView } from '../../api/views.ts'
import { CLUSTER_PATH } from './location.ts'
import { createList, createStore } from './store.ts'

export class ApiError extends Error {
  /** 0 if the console did not respond. */
  readonly status: number
  readonly errorCode: number

  constructor(status: number, message: string, errorCode = status) {
    super(message)
    this.status = status
    this.errorCode = errorCode
  }
}

const noResponse = (): ApiError => new ApiError(0, 'The console does not respond. Check that it is running.')

const REFRESH_MS = 3_000
/** A read that takes longer makes the previous value stale. */
const LATE_MS = 10_000
const RIGHTS_REFRESH_MS = 15_000

export const queryClient = new QueryClient({
  // The console is often on localhost, which works while the browser is offline.
  defaultOptions: { queries: { retry: false, networkMode: 'always' }, mutations: { networkMode: 'always' } },
})

/** Null until it has loaded. */
export const sessionStore = createStore<SessionView | null>(null)

function setSession(session: SessionView): void {
  // The next user must not see what this one has read.
  if (session.user !== (sessionStore.get()?.user ?? null)) queryClient.clear()
  sessionStore.set(session)
}

export function urlOf(name: string, input: object = {}): string {
  const entries = Object.entries(input).filter(([, value]) => value !== undefined)
  return `${CLUSTER_PATH}/api/${name}${entries.length > 0 ? `?${new URLSearchParams(entries)}` : ''}`
}

interface SendOptions {
  readonly mayRetry?: boolean
  readonly submissionId?: string | undefined
  /** Binds the request to that token's session. The default is the current session, or else the next one. */
  readonly csrfToken?: string | undefined
}

/** Sends a POST if there is a body. Rejects unless the status is a success. */
export async function send(
  url: string,
  body?: object,
  signal?: AbortSignal,
  { mayRetry = true, submissionId, csrfToken }: SendOptions = {},
): Promise<Response> {
  const headers = {
    'content-type': 'application/json',
    [CSRF_HEADER]: csrfToken ?? sessionStore.get()?.csrfToken ?? '',
    ...(submissionId && { [SUBMISSION_HEADER]: submissionId }),
  }
  const post = body && { method: 'POST', headers, body: JSON.stringify(body) }
  const response = await fetch(url, { ...post, signal: signal ?? null }).catch(() => {
    throw signal?.reason ?? noResponse()
  })
  if (response.ok) return response
  const failure: { error_code?: number; message?: string } = await response.json().catch(() => ({}))
  // A proxy responds so if it has lost the console's response.
  if (failure.message === undefined && [502, 503, 504].includes(response.status)) throw noResponse()
  const isStale = failure.error_code === STALE_CSRF_TOKEN
  if (mayRetry && (isStale || response.status === 401)) {
    await loadSession()
    if (isStale && csrfToken === undefined) return send(url, body, signal, { mayRetry: false, submissionId })
  }
  throw new ApiError(
    response.status,
    failure.message ?? `The console responded with status ${response.status}.`,
    failure.error_code,
  )
}

export async function loadSession(): Promise<void> {
  setSession(await (await send(urlOf('session'), undefined, undefined, { mayRetry: false })).json())
}

export async function logIn(input: LoginInput): Promise<void> {
  setSession(await (await send(urlOf('login'), input)).json())
}

export async function logOut(): Promise<void> {
  await queryClient.cancelQueries()
  setSession(await (await send(urlOf('logout'), {})).json())
}

/** `randomUUID` needs HTTPS. */
export const newSubmissionId = (): string => crypto.getRandomValues(new Uint32Array(4)).join('-')

/** The requests that have had no response, by their content. Only the session that received one knows its result. */
const unconfirmed = new Map<string, SendOptions>()

/** Call when a form closes. The same content in the next form is a new change. */
export const forgetSubmissions = (): void => unconfirmed.clear()

/** If the response is lost, sending the same again executes nothing more. */
export async function command<Name extends keyof Commands>(
  name: Name,
  input: Commands[Name][0],
): Promise<Commands[Name][1]> {
  const content = JSON.stringify([name, input])
  const options = unconfirmed.get(content) ?? { submissionId: newSubmissionId() }
  unconfirmed.delete(content)
  try {
    return await (await send(urlOf(name), input, undefined, options)).json()
  } catch (error) {
    if (error instanceof ApiError && error.errorCode === STALE_CSRF_TOKEN && options.csrfToken !== undefined)
      throw new ApiError(
        409,
        'The console has restarted, and cannot tell whether this was executed. Check that first: if you submit it again, it is executed.',
      )
    if (error instanceof ApiError && error.status !== 0) throw error
    unconfirmed.set(content, { csrfToken: sessionStore.get()?.csrfToken, ...options })
    throw new ApiError(
      0,
      'The console did not respond, so it is not known whether this was executed. Submit it again to find out.',
    )
  }
}

/** Reads once, without the cache. */
export async function read<Name extends keyof Queries>(
  name: Name,
  input: Queries[Name][0],
): Promise<Queries[Name][1]> {
  return (await send(urlOf(name, input))).json()
}

interface ReadOptions {
  /** Default: every few seconds while the page is visible. */
  readonly refreshMs?: number | false
  readonly enabled?: boolean
  /** Shows the result of the previous input until the new one has loaded. */
  readonly keepPrevious?: boolean
}

/** Only an outage goes away by itself. */
function isTransient(error: Error): boolean {
  return !(error instanceof ApiError) || [0, 500, 502, 503, 504].includes(error.status)
}

/** A whole response as a reading. */
export type Query<Data> = (Reading<Data> | { readonly status: 'loading' }) &
  Pick<UseQueryResult<Data>, 'error' | 'isFetching' | 'isFetchedAfterMount'> & {
    readonly refetch: () => unknown
    /** Undefined once a read has failed, so that no badge or button outlives its object. */
    readonly data: Data | undefined
  }

/** The failures of the reads on the screen, and those among them that `Loaded` shows. The shell shows the rest. */
export const failures = createList<Error>()
export const shownFailures = createList<Error>()

function readingOf<Data>(
  { data, error, dataUpdatedAt }: UseQueryResult<Data>,
  isLate: boolean,
): Reading<Data> | { status: 'loading' } {
  const reason = error?.message ?? 'No newer response has arrived.'
  if (data !== undefined && (error === null ? isLate : isTransient(error)))
    return { status: 'stale', value: data, ageMs: Date.now() - dataUpdatedAt, reason }
  if (error === null) return data === undefined ? { status: 'loading' } : { status: 'current', value: data }
  return { status: error instanceof ApiError && error.status === 403 ? 'denied' : 'failed', reason }
}

export function useReading<Data>(result: UseQueryResult<Data>): Query<Data> {
  const { data, error, isFetching, isFetchedAfterMount, refetch } = result
  failures.useItem(error)

  // Each tick also updates the age that is shown.
  const [lateTicks, setLateTicks] = useState(0)
  useEffect(() => {
    setLateTicks(0)
    const timer = isFetching ? setInterval(() => setLateTicks((ticks) => ticks + 1), LATE_MS) : undefined
    return () => clearInterval(timer)
  }, [isFetching])
  return {
    ...readingOf(result, isFetching && lateTicks > 0 && !result.isPlaceholderData),
    data: error === null ? data : undefined,
    error,
    isFetching,
    isFetchedAfterMount,
    refetch,
  }
}

export function useApi<Name extends keyof Queries>(
  name: Name,
  input: Queries[Name][0],
  { refreshMs = REFRESH_MS, enabled = true, keepPrevious = false }: ReadOptions = {},
): Query<Queries[Name][1]> {
  const result = useQuery<Queries[Name][1]>({
    queryKey: [name, input],
    queryFn: async ({ signal }) => (await send(urlOf(name, input), undefined, signal)).json(),
    refetchInterval: ({ state: { error } }) =>
      error === null ? refreshMs : isTransient(error) && REFRESH_MS,
    refetchOnWindowFocus: refreshMs !== false,
    enabled,
    ...(keepPrevious && { placeholderData: keepPreviousData }),
  })
  return useReading(result)
}

export function useFeatures(): Query<readonly Feature[]> {
  return useApi('features', {}, { refreshMs: false })
}

/** For the choices of a form and the rows inside `Loaded`, which remain useful during an outage. */
export function lastKnown<Data>(query: Query<Data>): Data | undefined {
  return 'value' in query ? query.value : undefined
}

export function useFeature(feature: Feature): boolean {
  return lastKnown(useFeatures())?.includes(feature) ?? false
}

/** Why the user may not do it. Undefined while that is unknown, since the server refuses it anyway. */
export function useDenial(ability: Ability | undefined, name?: string): string | undefined {
  const scope = (ability?.split(':')[0] ?? 'cluster') as AbilityScope
  const { data } = useApi(
    'denials',
    { scope, name },
    // The broker audits each check of a transactional id, so that one is not repeated.
    { refreshMs: scope !== 'transaction' && RIGHTS_REFRESH_MS, enabled: ability !== undefined },
  )
  return ability && data?.[ability]
}

/** A response that is itself a reading, as one query. */
export function flatten<Data>(query: Query<Reading<Data>>): Query<Data> {
  if (!('value' in query)) return { ...query, data: undefined }
  const inner = query.value
  const data = inner.status === 'current' && query.status === 'current' ? inner.value : undefined
  const { error, isFetching, isFetchedAfterMount, refetch } = query
  const outer = query.status === 'stale' && 'value' in inner ? { ...query, value: inner.value } : inner
  return { ...outer, data, error, isFetching, isFetchedAfterMount, refetch }
}

export const useHealth = (options?: ReadOptions): Query<HealthView> =>
  flatten(useApi('cluster/health', {}, options))
