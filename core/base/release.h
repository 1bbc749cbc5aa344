/* SPDX-License-Identifier: MIT
**
** release.h - the number of this release. scripts/rock and scripts/release read
** it from this file. */

#ifndef RAFT_BASE_RELEASE_H
#define RAFT_BASE_RELEASE_H

#define RAFT_VERSION "2.1.0"

#endif
