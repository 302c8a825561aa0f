/** Lets a client use a context through its base URL alone: `/contexts/.staging/subjects/a` means `/subjects/:.staging:a`. */
import { DEFAULT_CONTEXT } from '../subject.ts'

const PREFIXED = /^\/+contexts\/([^/?]+)(\/[^?]+)(?:\?(.*))?$/
const SUBJECT_PATH = /^(\/+(?:compatibility\/)?subjects\/|\/+(?:config|mode)(?:\/|$))(?!:\.|%3A\.)(.*)$/i

export function rewriteContextPath(url: string): string {
  const [, name, path, query = ''] = PREFIXED.exec(url) ?? []
  if (name === undefined || path === undefined) return url
  const context = `.${name.replace(/^(:|%3A)?\.?|(:|%3A)$/gi, '')}`
  if (context === DEFAULT_CONTEXT) return `${path}?${query}`
  const prefix = `:${context}:`
  const parameters = new URLSearchParams(query)
  const qualify = (parameter: string): void => {
    const value = parameters.get(parameter) ?? ''
    if (!value.startsWith(':.')) parameters.set(parameter, prefix + value)
  }
  if (/^\/+(subjects|schemas)\/?$/.test(path)) {
    qualify('subjectPrefix')
    return `${path}?${parameters}`
  }
  if (/^\/+schemas\/ids\//.test(path)) qualify('subject')
  const [, head, tail] = SUBJECT_PATH.exec(path) ?? []
  return `${head === undefined ? path : `${head.replace(/\/?$/, '/')}${prefix}${tail}`}?${parameters}`
}
