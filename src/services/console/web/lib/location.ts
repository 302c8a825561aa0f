/** The URL is the state of a view: `/page/name/tab?parameters`. */

import { navigate as navigateTo, usePathname, useSearch } from 'wouter/use-browser-location'
import { CLUSTERS_PATH } from '../../api/constants.ts'

/** Precedes every path of this window's cluster. It is empty for the first cluster. */
export const CLUSTER_PATH = new RegExp(`^${CLUSTERS_PATH}/[\\w-]+`).exec(location.pathname)?.[0] ?? ''

export function navigate(path: string, options?: { readonly replace: boolean }): void {
  navigateTo(CLUSTER_PATH + path, options)
}

/** A URL drops the segments "", "." and "..", which are valid group ids. A leading tilde protects them. */
const NEEDS_TILDE = /^~*\.{0,2}$/

export function pathOf(...segments: readonly (string | number)[]): string {
  const encode = (text: string): string => encodeURIComponent(NEEDS_TILDE.test(text) ? `~${text}` : text)
  return `/${segments.map(String).map(encode).join('/')}`
}

function decode(segment: string): string {
  try {
    const text = decodeURIComponent(segment)
    return NEEDS_TILDE.test(text) ? text.slice(1) : text
  } catch {
    return segment
  }
}

export function useSegments(): string[] {
  return usePathname().slice(CLUSTER_PATH.length).split('/').filter(Boolean).map(decode)
}

export function useParameters(): URLSearchParams {
  return new URLSearchParams(useSearch())
}

/** The current URL with other parameters. An empty value removes one. */
export function urlWith(changes: Readonly<Record<string, string>>): string {
  const parameters = new URLSearchParams(location.search)
  for (const [name, value] of Object.entries(changes)) {
    if (value === '') parameters.delete(name)
    else parameters.set(name, value)
  }
  return location.pathname.slice(CLUSTER_PATH.length) + (parameters.size > 0 ? `?${parameters}` : '')
}

/** Like `useState`. A change adds no entry to the history. */
export function useParameter(name: string, preset = ''): [string, (value: string) => void] {
  const value = useParameters().get(name) ?? preset
  return [value, (next) => navigate(urlWith({ [name]: next === preset ? '' : next }), { replace: true })]
}
