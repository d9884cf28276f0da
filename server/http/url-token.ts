// UrlToken: the secret of a console without users. It is the first segment of the URL's path, so the page needs no
// cookie, and its relative links keep the token. Neither other accounts of the machine nor other web sites can guess it.
import { randomBytes, timingSafeEqual } from 'node:crypto'

const tokenPath = /^\/[0-9a-f]{32}(?=[/?]|$)/

/** The beginning of a request's URL that has the form of a token, with its leading slash. Empty if there is none. */
export const tokenPathIn = (url = ''): string => tokenPath.exec(url)?.[0] ?? ''

export class UrlToken {
  readonly path = `/${randomBytes(16).toString('hex')}`

  isIn(url: string | undefined): boolean {
    const given = tokenPathIn(url)
    return given !== '' && timingSafeEqual(Buffer.from(given), Buffer.from(this.path))
  }
}
