/**
 * Guesses which values of a connector are secrets that no plugin declares. Exports and plans end up in repositories and build logs, so they
 * hide these too. The guess can be wrong, so a file may still have such a value.
 */

const NAME =
  /(passw(or)?d|pwd|(^|[._-])pass|credentials?(\.json)?|authorization|keyfile|connection[._-]?string|(api|access|account|private|secret|license|sas)[._-]?key)$/i
/** A header, a parameter of a URL, or a field of embedded JSON. */
const LABELLED_VALUE =
  /(authorization|cookie|passw(or)?d|pwd|secret|token|signature|[?&](sig|key)|(api|access|account|private)[_-]?key)"? ?[:=]/i
const KNOWN_FORMAT = /\bBearer \S|PRIVATE KEY-----/

export function isLikelySecret(key: string, value: string): boolean {
  // A placeholder, or a secret that is already hidden, leaves its label behind.
  const literal = value.replace(/[:=] ?(\w{1,16} )?(\$\{[^{}]*\}|\[hidden\])/g, '')
  return NAME.test(key) || LABELLED_VALUE.test(literal) || KNOWN_FORMAT.test(literal)
}
