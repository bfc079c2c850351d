/** Shell functions that use the mount table to decide whether a path is local, before the path is accessed. */
import { sh } from "../../formats/text/quote.ts";
import { existsShell } from "../host/framed-output.ts";

/** The file system types that count as local. Any other type may be shared, may hang, or may be mounted on demand. */
const localFileSystems = "ext2 ext3 ext4 xfs btrfs zfs f2fs jfs reiserfs vfat tmpfs ramfs rootfs overlay".split(" ");

/**
 * Changes to the root folder, so paths must be written as `.$path`. Turns off globbing, and splits words at newlines
 * only. Exits if could not read the mount table (/proc/mounts). If a folder has several mounts, the last one is used.
 *
 * `resolve PATH` resolves the path one component at a time, and sets $real. It returns 1 if the path does not exist,
 * and 2 if it is on a non-local file system. It sets $linked if the file itself is a link, or if the path passes
 * through a link that another user owns. A folder's path must end in `/.`.
 * @param root a prefix for all paths, used by tests
 */
export const localPathsShell = (root: string): string => String.raw`${sh`root=${root}; cd ${`${root}/`} || exit 1`}
nl='
'
IFS=$nl; set -f; me=$(id -u)
foreign=$(awk '{ sub(/\\040\(deleted\)$/, "", $2); type[$2] = $3 }
  END { if (!("/" in type)) exit 1; for (at in type) if (type[at] !~ /^(${localFileSystems.join("|")})$/) print at }' proc/mounts) ||
  { echo "could not read the mount table (/proc/mounts)" >&2; exit 1; }
foreign=$nl$(printf %b "$(printf %s "$foreign" | sed 's/\\/\\0/g')")$nl
${existsShell}
is_foreign() { case $foreign in *"$nl$1$nl"*) return 0 ;; esac; return 1; }
resolve() { real=; rest=$1/; hops=0; linked=
  ! is_foreign / || return 2
  while [ -n "$rest" ]; do
    name=${"${rest%%/*}"}; rest=${"${rest#*/}"}
    case $name in "" | .) continue ;; ..) real=${"${real%/*}"}; continue ;; *[[:cntrl:]]*) return 1 ;; esac
    ! is_foreign "$real/$name" || return 2
    if [ ! -L ".$real/$name" ]; then real=$real/$name; exists ".$real" || return 1; continue; fi
    [ -n "$rest" ] && [ "$(stat -c %u -- ".$real/$name")" = "$me" ] || linked=yes
    hops=$((hops + 1)); [ $hops -le 20 ] && target=$(readlink -- ".$real/$name") || return 1
    case $target in /*) real=; target=${'${target#"$root"}'} ;; esac
    rest=$target/$rest
  done; }`;

/** `homes` prints `uid:folder` for each account in /etc/passwd, except daemons whose home is /, /proc, /sys or /dev. */
export const listHomesShell = String.raw`homes() { echo 0:/root
  ! resolve /etc/passwd || tr -d '\r' <".$real" | awk -F: '{ sub(/[\/ \t]+$/, "", $6) }
    $1 !~ /^[ \t]*#/ && $3 ~ /^[0-9]+$/ && $6 ~ /^\// && $6 !~ /^\/(proc|sys|dev)(\/|$)/ { print $3 ":" $6 }'; }`;
