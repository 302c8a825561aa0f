/** The names under which the record name strategies register a schema. The registry has validated its text. */

const PROTO_TOKENS = /\/\/.*|\/\*[\s\S]*?\*\/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[\w.]+|[{};]/g

/** The full names of all messages, nested ones included. */
function messageNames(text: string): string[] {
  const tokens = (text.match(PROTO_TOKENS) ?? []).filter((token) => !token.startsWith('/'))
  const names: string[] = []
  /** The open blocks. Null is one that is no message. */
  const scopes: (string | null)[] = []
  let prefix = ''

  for (const [index, token] of tokens.entries()) {
    if (token === 'package' && scopes.length === 0 && tokens[index + 2] === ';')
      prefix = `${tokens[index + 1]}.`
    else if (token === '}') scopes.pop()
    else if (token === '{') {
      const name = tokens[index - 2] === 'message' ? (tokens[index - 1] as string) : null
      scopes.push(name)
      if (name !== null) names.push(scopes.join('.'))
    }
  }
  return names.map((name) => prefix + name)
}

export function recordNames(schemaType: string, text: string): string[] {
  if (schemaType === 'PROTOBUF') return messageNames(text)
  const { title, name, namespace } = (JSON.parse(text) ?? {}) as Record<string, unknown>
  if (schemaType === 'JSON') return typeof title === 'string' ? [title] : []
  if (typeof name !== 'string') return []
  return [name.includes('.') || !namespace ? name : `${namespace}.${name}`]
}
