// How a joining host signs in as the first administrator.

/** The name of the first administrator. */
export const ADMIN = 'root'

/** The `Authorization` header for the first administrator's password. */
export function adminAuthorization(password: string | undefined): string | undefined {
  return password && `Basic ${Buffer.from(`${ADMIN}:${password}`).toString('base64')}`
}
