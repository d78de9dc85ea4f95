// The type of the option with which a host opens its port for end users.
import type {
  AllowIndex,
  AuthenticateEndUser,
  EndUserLimits,
  StoreDefinition,
} from '@quorate/cluster'

/** The certificate of the end-user port: two files, which are reloaded every ten seconds, or PEM data. */
export interface EndUsersTlsOptions {
  /** Path of the certificate, followed by any intermediate certificates. */
  readonly certFile?: string | undefined
  /** Path of its private key. */
  readonly keyFile?: string | undefined
  /** The certificate, instead of `certFile`. */
  readonly cert?: string | Uint8Array | undefined
  /** Its private key, instead of `keyFile`. */
  readonly key?: string | Uint8Array | undefined
}

/** The option `endUsers` of `openStore`: a port that serves only custom stores, to the users of an application. */
export interface EndUsersOptions {
  /** The end-user port; 0 chooses a free port. */
  readonly port: number
  /** Checks each token. A user who has the name of a cluster user is refused. */
  readonly authenticate: AuthenticateEndUser
  /**
   * Decides which ranges of an index a user may read with `each`.
   *
   * @defaultValue end users cannot call `each`
   */
  readonly allowIndex?: AllowIndex | undefined
  /**
   * Listen address of this port alone, such as `0.0.0.0`.
   *
   * @defaultValue the host's listen address
   */
  readonly bind?: string | undefined
  /**
   * Origins of the pages that may connect, such as `https://shop.example`.
   *
   * @defaultValue `[]`
   */
  readonly origins?: readonly string[] | undefined
  /**
   * A certificate that browsers trust. The host's option `tls` does not apply to this port.
   *
   * @defaultValue no TLS, for a port behind a proxy
   */
  readonly tls?: EndUsersTlsOptions | undefined
  /**
   * The stores that end users may call, as definitions or names. Required if the host runs several.
   *
   * @defaultValue the host's only custom store
   */
  readonly stores?: readonly (Pick<StoreDefinition, 'name'> | string)[] | undefined
  /** What one user may use of this host. */
  readonly limits?: EndUserLimits | undefined
  /** @hidden */
  readonly strictErrors?: true | undefined
  /**
   * Maximum connections from one IP address, of the port's 10,000.
   *
   * @defaultValue 1,000 with `tls`; otherwise 10,000, since all users have the proxy's address
   */
  readonly connectionsPerAddressMax?: number | undefined
}
