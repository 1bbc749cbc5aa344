// SPDX-License-Identifier: MIT
//
// timeline.js - in a report, joins the cluster view with the timeline below it,
// which shows the view's time as a line. What is picked there moves the view.

/* global D, ClusterView, playhead, MARKED, linkedTime, movePlayhead */

const clusterView = window.clusterView =
  ClusterView.ofPage({ onDraw: movePlayhead });
playhead.seek = t => {
  clusterView.player.seekTime(t);
  clusterView.draw();
};
clusterView.begin();
if (linkedTime !== null) playhead.seek(linkedTime);
else if (D.lost_at > clusterView.player.playback.from) playhead.seek(D.lost_at);
else if (MARKED.length) {
  playhead.seek(Math.max(...MARKED.map(call => call.to || call.from)));
}
playhead.follows = true;
